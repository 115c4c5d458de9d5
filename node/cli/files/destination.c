#include "node/cli/files/destination.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "node/cli/client/stream_pipeline.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/os/file.h"
#include "node/runner/sandbox/confine_process.h"
#include "proto/base/text.h"

struct place {
    struct destination *destination;
    char *text;            // owned; the path for messages
    struct safe_path path; // the caller sets `use`
    struct archive_target target;
    content_stream_producer *produce; // with its context, for the thread of place_fill()
    void *context;
};

static void place_close(struct place *place)
{
    if (place->text)
        file_close_fd(&place->target.directory);
    free(place->text);
}

static bool resolves_to(const char *text, const char *path)
{
    AUTO_FREE char *resolved = text ? realpath(text, NULL) : NULL;
    return resolved && strcmp(resolved, path) == 0;
}

struct hash destination_mark_key(enum seen_kind kind, const char *real_path, const char *name)
{
    uv_fs_t request;
    const uv_stat_t status =
        uv_fs_stat(NULL, &request, real_path, NULL) == 0 ? request.statbuf : (uv_stat_t){0};
    uv_fs_req_cleanup(&request);
    // The time of creation is better: an inode number is reused at once, and can change with a mount.
    AUTO_FREE char *folder =
        print_new("%llu.%ld %s",
                  status.st_birthtim.tv_sec ? (unsigned long long)status.st_birthtim.tv_sec : status.st_ino,
                  (long)status.st_birthtim.tv_nsec, real_path);
    return seen_key(kind, folder, name);
}

static int on_created(void *context, int folder)
{
    struct place *place = context;
    struct destination *destination = place->destination;
    AUTO_FREE char *created = realpath(print_format("/proc/self/fd/%d", folder).text, NULL);
    if (created && resolves_to(destination->path, created))
        snprintf(destination->created, sizeof destination->created, "%s", created);
    return install_set_folder_owner(&place->target.options, folder);
}

static int place_open(struct place *place, struct destination *destination, bool is_folder)
{
    const char *path = destination->path, *subfolder = destination->subfolder;
    const char *separator = (is_folder || subfolder) && path[strlen(path) - 1] != '/' ? "/" : "";
    if (subfolder && !name_is_valid(bytes_of_text(subfolder)))
        return print_failure("`%s` cannot be the name of a folder", subfolder);
    place->text = print_new("%s%s%s%s", path, separator, subfolder ? subfolder : "", subfolder ? "/" : "");
    place->target = destination->target;
    place->target.batch = &destination->batch;
    const struct install_options *options = &place->target.options;
    place->path.creates = options->is_dry                              ? SAFE_PATH_NEVER
                          : rename_batch_is_large(&destination->batch) ? SAFE_PATH_UNSYNCED
                                                                       : SAFE_PATH_DURABLY;
    place->destination = destination;
    place->path.begins_private = destination->is_private;
    place->path.on_created = on_created;
    place->path.context = place;
    const bool is_safe = safe_path_open(&place->path, place->text);
    place->target.directory = is_safe ? safe_path_open_folder(place->path.folder, ".") : -1;
    const char *cause = is_safe ? strerror(errno) : place->path.error;
    const bool would_create = options->is_dry && place->path.is_new && errno == ENOENT;
    safe_path_close(&place->path);
    if (place->target.directory < 0)
        return would_create ? COMMAND_DONE : print_failure("%s: %s", place->text, cause);
    place->target.renamer = place->path.renamer;
    place->target.rename = strcmp(place->path.name, ".") == 0 ? NULL : place->path.name;
    rename_batch_handle_signals();
    return COMMAND_DONE;
}

static void fill_confined(void *context)
{
    struct place *place = context;
    const int error = confine_writes(place->target.options.is_dry ? -1 : place->target.directory);
    if (error)
        snprintf(place->target.error, ARCHIVE_ERROR_SIZE, "Landlock has failed: %s", strerror(-error));
    else
        stream_pipeline_run(place->produce, place->context, archive_unpack, &place->target);
}

// Unpacks an archive in a thread of its own, because a confinement cannot be left. Linux gives signals to the
// main thread, which can remove all temporaries.
static void place_fill(struct place *place, content_stream_producer *produce, void *context)
{
    uv_thread_t thread;
    struct rename_batch *batch = place->target.batch;
    if (rename_batch_percent(batch) >= 75)
        (void)rename_batch_commit(batch); // the batch keeps the error
    batch->floor = batch->count;
    place->produce = produce;
    place->context = context;
    const int error = uv_thread_create(&thread, fill_confined, place);
    if (error)
        snprintf(place->target.error, ARCHIVE_ERROR_SIZE, "cannot start a thread: %s", uv_strerror(error));
    else
        uv_thread_join(&thread);
    batch->floor = 0;
}

// `cause` is why the source has failed, or "".
static int place_finish(struct place *place, const char *cause)
{
    const bool is_whole = archive_finish(&place->target);
    progress_bar_erase();
    if (place->target.omitted_link_count)
        print_notice("%s: left out %s whose target is neither a file of this download nor a new folder: %s",
                     place->text, print_count(place->target.omitted_link_count, "link").text,
                     place->target.omitted_links);
    if (*cause)
        return print_failure("%s", cause);
    if (is_whole && place->target.has_outdated_link)
        return print_failure("%s has an outdated entry in the place of such a link; set the link yourself, "
                             "or download into a new folder",
                             place->text);
    return is_whole ? COMMAND_DONE
                    : print_failure("cannot write to %s: %s", place->text, place->target.error);
}

struct download {
    struct content_stream stream;
    int outcome;
};

static bool produce_download(void *context, content_stream_consumer *consume, void *sink)
{
    struct download *download = context;
    download->outcome = content_stream_download(&download->stream, consume, sink);
    return !download->outcome;
}

static bool add_to_start(void *context, struct bytes data)
{
    struct buffer *start = context;
    buffer_add(start, data.data, data.size);
    return start->size < ARCHIVE_START_SIZE;
}

// A consumer that has stopped the download knows the cause itself.
static int check_download(const struct download *download, const char *path)
{
    progress_bar_erase();
    if (!download->outcome || download->outcome == CONTENT_STREAM_STOPPED)
        return COMMAND_DONE;
    return print_failure("cannot download from %s to %s: %s", download->stream.node, path,
                         content_stream_explain(download->stream.client, download->outcome));
}

static bool holds_only_nodes(const struct session *session, const char *path)
{
    DIR *folder = opendir(path);
    if (!folder)
        return false;
    bool is_plain = true;
    for (const struct dirent *entry; is_plain && (entry = readdir(folder));)
        is_plain = name_is_listed(entry->d_name, ".,..") ||
                   directory_next_named(&session->directory, entry->d_name, NULL);
    closedir(folder);
    return is_plain;
}

static bool is_of_worker(const struct directory *directory, const char *name)
{
    for (const struct directory_node *node = NULL; (node = directory_next_named(directory, name, node));)
        if (node->is_worker)
            return true;
    return false;
}

// Returns true if the subfolder is named after a node, which fetch.c prefixes unless a record confirms it.
static bool is_node_folder(const struct session *session, const char *name)
{
    return name && (text_starts_with(name, "node-") || directory_next_named(&session->directory, name, NULL));
}

// Whoever holds an invite token chooses a node's name, which must not select one of the user's folders. In
// the home folder, even a new one such as `bin` has a meaning. Workers could take the names of all entries of
// a folder.
static int check_subfolder(const struct destination *destination, const struct session *session)
{
    const char *name = destination->subfolder;
    const struct sudo_caller *caller = sudo_find_caller();
    if (!is_node_folder(session, name))
        return COMMAND_DONE;
    AUTO_FREE char *path = realpath(destination->path, NULL);
    AUTO_FREE char *folder = print_new("%s/%s", destination->path, name);
    if (!path)
        return COMMAND_DONE;
    const bool is_doubtful = file_exists(AT_FDCWD, folder) || resolves_to(getenv("HOME"), path) ||
                             (caller && resolves_to(caller->home, path));
    if (!is_doubtful || seen_get(session->trust.seen, destination_mark_key(SEEN_NODE_FOLDER, path, name)) ||
        (!is_of_worker(&session->directory, name) && holds_only_nodes(session, path)))
        return COMMAND_DONE;
    return print_failure("the files of node %s would go among your own in %s; name a new or empty folder",
                         name, path);
}

static void remember_subfolder(const struct destination *destination, const struct session *session)
{
    const char *name = destination->subfolder;
    if (destination->target.options.is_dry || !is_node_folder(session, name))
        return;
    AUTO_FREE char *path = realpath(destination->path, NULL);
    if (path)
        seen_raise(session->trust.seen, destination_mark_key(SEEN_NODE_FOLDER, path, name), 1);
}

int destination_download(struct destination *destination, struct session *session,
                         const struct control_run *run)
{
    CLEANUP(place_close) struct place place = {.path.use = SAFE_PATH_DOWNLOAD};
    CLEANUP(buffer_deinit) struct buffer start = {0};
    struct progress_transfer transfer = {.activity = "downloading"};
    struct download download = {.stream = {.client = &session->client,
                                           .job = run->job,
                                           .ref = run->files,
                                           .preloaded = destination->preloaded,
                                           .node = run->node,
                                           .on_progress = progress_bar_on_bytes,
                                           .progress_context = &transfer}};
    struct hash pair_key;
    if (destination->key) {
        RETURN_IF_ERROR(copy_key_pair(destination->key, session, &run->target, run->node, &pair_key));
        download.stream.seal = (struct content_seal){.pair_keys = &pair_key, .count = 1};
    }
    if (destination->literal)
        produce_download(&download, add_to_start, &start);
    RETURN_IF_ERROR(check_download(&download, destination->path));
    RETURN_IF_ERROR(check_subfolder(destination, session));
    RETURN_IF_ERROR(
        place_open(&place, destination,
                   destination->literal && !archive_starts_with(buffer_view(&start), destination->literal)));
    remember_subfolder(destination, session);
    place.target.expected = &destination->expected;
    // A copy in the agent's store arrives faster and can be resumed, but is not needed.
    download.outcome = run->files.size_bytes > CONTENT_PIECE_SIZE_MAX
                           ? content_stream_await(&download.stream, CONTROL_CONTENT_FETCH)
                           : 0;
    transfer.activity = "writing";
    if (!download.outcome || download.outcome == CONTROL_CONTENT_NO_SPACE)
        place_fill(&place, produce_download, &download);
    destination->file_count += place.target.file_count;
    destination->has_unexpected |= place.target.has_unexpected;
    if (check_download(&download, place.text) == COMMAND_DONE)
        return place_finish(&place, "");
    (void)archive_finish(&place.target);
    return COMMAND_FAILED;
}

int destination_install(struct destination *destination, const struct content_stream *stream,
                        const char *folder)
{
    CLEANUP(place_close) struct place place = {.path.use = SAFE_PATH_WRITE};
    RETURN_IF_ERROR(place_open(&place, destination, false));
    if (!stream) {
        AUTO_FREE char *contents = print_new("%s/.", folder);
        struct archive_source source = {.paths = (const char *[]){contents}, .path_count = 1};
        place_fill(&place, archive_pack, &source);
        return place_finish(&place, source.error);
    }
    struct download download = {.stream = *stream};
    place_fill(&place, produce_download, &download);
    if (download.outcome == CONTROL_CONTENT_INTERRUPTED)
        return place_finish(&place, "the agent stopped during the copy; repeat the `katydid cp`");
    const bool is_read = !download.outcome || download.outcome == CONTENT_STREAM_STOPPED;
    return place_finish(&place, is_read ? "" : content_stream_explain(stream->client, download.outcome));
}

int destination_commit(struct destination *destination)
{
    struct rename_batch *batch = &destination->batch;
    const int status = rename_batch_commit(batch)
                           ? COMMAND_DONE
                           : print_failure("cannot write to %s: %s", destination->path, batch->error);
    rename_batch_deinit(batch);
    *batch = (struct rename_batch){0};
    return status;
}
