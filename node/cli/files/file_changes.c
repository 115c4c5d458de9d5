#include "node/cli/files/file_changes.h"

#include <fcntl.h>
#include <string.h>

#include "node/cli/files/manifest.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/os/atomic_file_update.h"
#include "node/os/file.h"

enum { REMOTE_BYTES_MAX = 16 * 1024 * 1024 }; // names are worth no larger download

// Jobs share 256 files, so the cache needs no cleaning. Each holds the hash of an archive, and then its
// manifest.
static char *new_path(const struct session *session, const struct definition *definition)
{
    const struct hash slot = hash_tagged(definition->namespace_name, bytes_of_text(definition->name));
    return print_new("%s/manifests/%02x", session->trust.keys, slot.b[0]);
}

static bool load_cached(const struct session *session, const struct definition *definition,
                        struct buffer *out)
{
    AUTO_FREE char *path = new_path(session, definition);
    SUDO_ENTER_KEYS(path);
    const bool is_cached = file_load(path, SIZE_MAX, out) == 0 && out->size >= HASH_SIZE &&
                           memcmp(out->data, &definition->files.attached.hash, HASH_SIZE) == 0;
    if (is_cached)
        buffer_drop_front(out, HASH_SIZE);
    else
        buffer_clear(out);
    return is_cached;
}

void file_changes_remember(const struct session *session, const struct job_schema_job *job)
{
    CLEANUP(buffer_deinit) struct buffer content = {0};
    if (!job->manifest.size || !keystore_exists(session->trust.keys) ||
        load_cached(session, &job->definition, &content))
        return;
    AUTO_FREE char *path = new_path(session, &job->definition);
    SUDO_ENTER_KEYS(path);
    buffer_add(&content, &job->definition.files.attached.hash, HASH_SIZE);
    buffer_add(&content, job->manifest.data, job->manifest.size);
    if (file_make_parents(path, 0700) == 0)
        (void)!file_update_write(&(struct file_update){.directory = AT_FDCWD, .path = path},
                                 buffer_view(&content), 0600, (uid_t)-1, (gid_t)-1);
}

static bool load(const struct session *session, const struct definition *definition, struct manifest *out)
{
    CLEANUP(client_close) struct client reader = {0};
    char job[NAME_JOB_SIZE];
    struct progress_transfer transfer = {.activity = "comparing"};
    const struct content_stream stream = {.client = &reader,
                                          .job = job,
                                          .ref = definition->files.attached,
                                          .on_progress = progress_bar_on_bytes,
                                          .progress_context = &transfer};
    name_join_job(definition->namespace_name, definition->name, job);
    if (load_cached(session, definition, &out->entries))
        return true;
    if (session->client.remote || (session->client.is_elsewhere && stream.ref.size_bytes > REMOTE_BYTES_MAX))
        return false;
    const bool is_read = client_open_again(&session->client, &reader) &&
                         content_stream_download(&stream, manifest_add, out) == 0;
    progress_bar_erase();
    return is_read && out->state == MANIFEST_COMPLETE;
}

void file_changes_note(const struct session *session, struct job_schema_job *job,
                       const struct definition *base, struct arena *arena)
{
    CLEANUP(manifest_deinit) struct manifest before = {0}, after = {0};
    struct definition_files *files = &job->definition.files;
    struct buffer text = {0};
    if (!files->attached.size_bytes || !base->files.attached.size_bytes ||
        content_ref_equal(&files->attached, &base->files.attached))
        return;
    if (!load(session, base, &before) || (!job->manifest.size && !load(session, &job->definition, &after))) {
        print_notice("%s: the history will not name the changed files, because the two versions cannot be "
                     "compared from here",
                     base->name);
        return;
    }
    manifest_describe(buffer_view(&before.entries),
                      job->manifest.size ? job->manifest : buffer_view(&after.entries), &text);
    files->changes = arena_text_from_buffer(arena, &text);
}
