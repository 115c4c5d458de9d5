#include "node/cli/files/attachments.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "node/cli/client/attach_choices.h"
#include "node/cli/files/archive.h"
#include "node/cli/files/manifest.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "proto/record/features.h"
#include "proto/record/transient_job.h"

void attachments_deinit(struct attachments *attachments)
{
    free(attachments->items);
    client_close(&attachments->background);
}

static struct archive_source source_of(const struct definition_files *files, const char *prefix,
                                       struct arena *arena)
{
    const char **paths = arena_alloc(arena, files->source_count, sizeof *paths);
    for (size_t i = 0; i < files->source_count; i++)
        paths[i] =
            arena_text_format(arena, "%s%s", files->sources[i][0] == '/' ? "" : prefix, files->sources[i]);
    const bool is_copy =
        definition_seals_files(&(struct definition){.files = *files}); // `cp` sends files as they are
    const char *excludes = "";
    for (size_t i = 0; i < files->exclude_count; i++)
        excludes = arena_text_format(arena, "%s%s\n", excludes, files->excludes[i]);
    return (struct archive_source){.paths = paths,
                                   .path_count = files->source_count,
                                   .excludes = excludes,
                                   .ignores = is_copy                ? IGNORE_OPTION
                                              : files->keeps_ignored ? IGNORE_OWN
                                                                     : IGNORE_GIT,
                                   .marks_foreign_links = is_copy,
                                   .refuses_keys = !is_copy,
                                   .undoes_umask = !is_copy,
                                   .keeps_private = is_copy};
}

static struct content_stream stream_of(const struct attachment *attachment, struct client *client,
                                       struct progress_transfer *transfer)
{
    return (struct content_stream){.client = client,
                                   .job = attachment->job,
                                   .ref = attachment->ref,
                                   .on_progress = progress_bar_on_bytes,
                                   .progress_context = transfer};
}

static int refuse(const struct definition_files *files, const char *cause)
{
    return print_failure("cannot send %s%s: %s", files->source_count ? files->sources[0] : "the files",
                         files->source_count > 1 ? " and the other paths" : "", cause);
}

static int report(int outcome, const struct definition_files *files, const struct archive_source *source,
                  const struct client *client)
{
    progress_bar_erase();
    if (source->error[0])
        return print_failure("cannot send %s", source->error);
    return outcome ? refuse(files, content_stream_explain(client, outcome)) : COMMAND_DONE;
}

// Call this once after the files were packed, before the job is signed.
static void note_packed(struct definition_files *files, const struct archive_source *source)
{
    files->needs_trees |= source->needs_trees;
    if (source->has_withheld)
        print_notice("the source folder is private, so its contents are sent as private too; to share them, "
                     "run `chmod go+rx` on it first");
    if (source->forced[0])
        print_notice("%s is itself ignored, so the ignore files above it leave out nothing in it, not even a "
                     ".env; --exclude does",
                     source->forced);
    if (source->ignored_count)
        print_notice(
            "left out %s that git ignores (%s); --attach-ignored, or attach_ignored in a job file, sends all",
            print_count(source->ignored_count, "path").text, source->ignored);
}

int attachments_hash_from(struct definition_files *files, struct attachments_origin origin)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    if (!origin.prefix || !files->source_count)
        return COMMAND_DONE;
    struct archive_source source = source_of(files, origin.prefix, &arena);
    const int outcome = content_stream_hash(&origin.seal, archive_pack, &source, &files->attached);
    note_packed(files, &source);
    return report(outcome, files, &source, NULL);
}

struct listing { // makes the manifest of an archive on its way to `consume`
    struct archive_source source;
    struct manifest *manifest;
    content_stream_consumer *consume;
    void *sink;
};

static bool consume_listed(void *context, struct bytes data)
{
    struct listing *listing = context;
    (void)manifest_add(listing->manifest, data);
    return listing->consume(listing->sink, data);
}

static bool produce_listed(void *context, content_stream_consumer *consume, void *sink)
{
    struct listing *listing = context;
    listing->consume = consume;
    listing->sink = sink;
    return archive_pack(&listing->source, consume_listed, listing);
}

int attachments_hash(struct job_schema_job *job, struct arena *arena)
{
    CLEANUP(manifest_deinit) struct manifest manifest = {0};
    struct definition_files *files = &job->definition.files;
    if (!job->attach_prefix || !files->source_count)
        return COMMAND_DONE;
    struct listing listing = {.source = source_of(files, job->attach_prefix, arena), .manifest = &manifest};
    const int outcome =
        content_stream_hash(&(struct content_seal){0}, produce_listed, &listing, &files->attached);
    if (manifest.state == MANIFEST_COMPLETE)
        job->manifest =
            bytes_of(arena_keep(arena, manifest.entries.data, manifest.entries.size), manifest.entries.size);
    files->needs_trees |= files->exclude_count > 0; // an edit by 1.1 would drop them
    note_packed(files, &listing.source);
    return report(outcome, files, &listing.source, NULL);
}

static bool are_equal(const char *const *a, size_t a_count, const char *const *b, size_t b_count)
{
    bool is_same = a_count == b_count;
    for (size_t i = 0; is_same && i < a_count; i++)
        is_same = strcmp(a[i], b[i]) == 0;
    return is_same;
}

int attachments_check_kept(const struct job_schema_job *job, const struct definition *base)
{
    const struct definition_files *files = &job->definition.files;
    if (job->attach_prefix || !base || !files->attached.size_bytes ||
        !content_ref_equal(&files->attached, &base->files.attached))
        return COMMAND_DONE;
    if (files->keeps_ignored != base->files.keeps_ignored ||
        !are_equal(files->excludes, files->exclude_count, base->files.excludes, base->files.exclude_count))
        return refuse(files, "to change what is left out, give --attach again");
    return are_equal(files->sources, files->source_count, base->files.sources, base->files.source_count)
               ? COMMAND_DONE
               : refuse(files, "`content` names the old files; remove it from `attach` to read the paths");
}

// Returns why the session cannot upload, or NULL. `kept` is NULL, or a job whose files must be replicated.
static const char *find_obstacle(struct session *session, const struct definition *kept)
{
    const char *obstacle = NULL;
    if (session->client.remote || session->is_printing)
        return "HTTP and --print-records carry no files; run the command on a peer, or with --url ssh://PEER";
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    for (struct control_reply reply; client_next(&session->client, CONTROL_REPLY_MEMBER, &reply);) {
        const struct control_member *node = &reply.is.member;
        if (node->self && node->is_worker)
            obstacle = "this node is a worker; use a peer from `katydid members`";
        else if (node->self && kept &&
                 features_has(&node->features, FEATURES_FILES) && // 1.0 gets its own advice
                 features_find_missing(&node->features, kept))
            obstacle = "this node's agent is too old to keep the files of this job; run `katydid upgrade`, "
                       "or use a newer peer";
    }
    return obstacle;
}

int attachments_draft(struct session *session, struct definition_files *files,
                      struct attachments_origin *origin)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct progress_transfer transfer = {.activity = "storing"};
    const struct attachment draft = {.job = "main/draft.tmp0"}; // a name that has long expired
    struct content_stream stream = stream_of(&draft, &session->client, &transfer);
    if (!files->source_count || find_obstacle(session, NULL))
        return attachments_hash_from(files, *origin);
    struct archive_source source = source_of(files, origin->prefix, &arena);
    stream.seal = origin->seal;
    const int outcome = content_stream_draft(&stream, archive_pack, &source);
    files->attached = stream.ref;
    origin->has_draft = stream.has_draft;
    note_packed(files, &source);
    return report(outcome, files, &source, &session->client);
}

static bool produce_bytes(void *content, content_stream_consumer *consume, void *sink)
{
    return consume(sink, *(const struct bytes *)content);
}

static bool produce_stored(void *stream, content_stream_consumer *consume, void *sink)
{
    return content_stream_download(stream, consume, sink) == 0;
}

// Takes the files from the fleet. Only the jobs of one key share content, so that of another is copied.
static int reuse(const struct content_stream *stream, struct attachments_origin origin)
{
    CLEANUP(client_close) struct client reader = {0};
    struct content_stream stored = *stream;
    stored.job = origin.job ? origin.job : stream->job;
    const int outcome = content_stream_await(&stored, CONTROL_CONTENT_FETCH);
    if (outcome || !origin.is_foreign)
        return outcome;
    stored.client = &reader;
    return client_open_again(stream->client, &reader) ? content_stream_upload(stream, produce_stored, &stored)
                                                      : CONTENT_STREAM_STOPPED;
}

static int store(const struct attachment *attachment, struct client *client,
                 const struct definition_files *files, struct attachments_origin origin)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    struct progress_transfer transfer = {.activity = "storing"};
    struct content_stream stream = stream_of(attachment, client, &transfer);
    stream.seal = origin.seal;
    stream.has_draft = origin.has_draft;
    struct archive_source source =
        origin.prefix ? source_of(files, origin.prefix, &arena) : (struct archive_source){0};
    const int outcome = origin.content.size ? content_stream_upload(&stream, produce_bytes, &origin.content)
                        : origin.prefix     ? content_stream_upload(&stream, archive_pack, &source)
                                            : reuse(&stream, origin);
    const int status = report(outcome, files, &source, client);
    if (outcome && !origin.prefix && !origin.job)
        print_notice("%s: if its paths are files that you want to send, remove `content` from `attach`",
                     name_short_job(attachment->job));
    return status;
}

int attachments_upload(struct attachments *attachments, struct session *session,
                       const struct definition *definition, struct attachments_origin origin)
{
    struct attachment attachment = {.ref = definition->files.attached};
    const bool is_unchanged = content_ref_equal(&attachment.ref, &origin.present);
    if (!attachment.ref.size_bytes || (is_unchanged && !origin.prefix))
        return COMMAND_DONE;
    if (origin.prefix)
        attach_choices_note_upload(session->trust.seen, definition);
    name_join_job(definition->namespace_name, definition->name, attachment.job);
    // The jobs of a batch share one upload. Others may have different signers.
    if (!definition->batch.count || !FIND_BY(attachments->items, attachments->count, ref, &attachment.ref)) {
        const bool is_exec = transient_is_job(attachment.job) && !definition->batch.count;
        const char *obstacle = origin.has_draft ? NULL : find_obstacle(session, is_exec ? NULL : definition);
        if (obstacle)
            return is_unchanged ? COMMAND_DONE : refuse(&definition->files, obstacle);
        RETURN_IF_ERROR(store(&attachment, &session->client, &definition->files, origin));
    }
    *APPEND(attachments->items, attachments->count, attachments->capacity) = attachment;
    return COMMAND_DONE;
}

static int await_all(struct attachments *attachments, struct client *client,
                     enum control_content_action action)
{
    struct progress_transfer transfer = {.activity = "copying to the replicas"};
    int status = COMMAND_DONE;
    for (size_t i = 0; i < attachments->count; i++) {
        const struct content_stream stream = stream_of(&attachments->items[i], client, &transfer);
        const int outcome = content_stream_await(&stream, action);
        progress_bar_erase();
        if (outcome)
            status = print_status(COMMAND_PARTIAL, "%s is accepted, but its files have not reached %s: %s",
                                  name_short_job(stream.job),
                                  client->end.unreachable_count ? client->end.unreachable[0] : "its replicas",
                                  content_stream_explain(client, outcome));
        else if (action == CONTROL_CONTENT_REPLICATE && client->end.unreachable_count)
            print_notice("replica %s downloads the files of %s only once its --when conditions hold; keep "
                         "this node online until then",
                         client->end.unreachable[0], name_short_job(stream.job));
    }
    return status;
}

int attachments_replicate(struct attachments *attachments, struct client *client)
{
    // This links all jobs to a shared upload at once, so that Ctrl-C leaves none without files.
    RETURN_IF_ERROR(await_all(attachments, client, CONTROL_CONTENT_FETCH));
    return await_all(attachments, client, CONTROL_CONTENT_REPLICATE);
}

void attachments_replicate_in_background(struct attachments *attachments, const struct client *client)
{
    struct client *background = &attachments->background;
    char progress[4096];
    if (!attachments->count ||
        (background->directory && recv(background->socket, progress, sizeof progress, MSG_DONTWAIT) != 0))
        return;
    client_close(background); // if the agent has restarted
    if (client_open_again(client, background))
        client_send(background, &(struct control_request){.kind = CONTROL_CONTENT,
                                                          .action = CONTROL_CONTENT_REPLICATE,
                                                          .job = attachments->items->job,
                                                          .content = attachments->items->ref});
    else
        client_close(background);
}
