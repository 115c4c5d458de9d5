#include "node/cli/files/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/files/safe_path.h"
#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/os/file.h"
#include "node/runner/exec/environment.h"

struct place {
    char *text;            // owned; the path for messages
    struct safe_path path; // the caller sets `use`
    struct archive_target target;
};

static void place_close(struct place *place)
{
    if (place->text)
        file_close_fd(&place->target.directory);
    free(place->text);
}

static int place_open(struct place *place, const struct destination *destination, bool is_folder)
{
    const char *path = destination->path, *subfolder = destination->subfolder;
    const char *separator = (is_folder || subfolder) && path[strlen(path) - 1] != '/' ? "/" : "";
    if (subfolder && !name_is_valid(bytes_of_text(subfolder)))
        return print_failure("`%s` cannot be the name of a folder", subfolder);
    place->text = print_new("%s%s%s%s", path, separator, subfolder ? subfolder : "", subfolder ? "/" : "");
    place->target = destination->target;
    const bool is_safe = safe_path_open(&place->path, place->text);
    place->target.directory = is_safe ? openat(place->path.folder, ".", O_RDONLY | O_CLOEXEC) : -1;
    const char *cause = is_safe ? strerror(errno) : place->path.error;
    safe_path_close(&place->path);
    if (place->target.directory < 0)
        return print_failure("%s: %s", place->text, cause);
    place->target.rename = strcmp(place->path.name, ".") == 0 ? NULL : place->path.name;
    archive_handle_signals();
    return COMMAND_DONE;
}

// `cause` is why the source has failed, or "".
static int place_finish(struct place *place, const char *cause)
{
    const bool is_whole = archive_finish(&place->target);
    progress_bar_erase();
    if (place->target.omitted_link_count)
        print_notice("%s: left out %s to files that were not requested", place->text,
                     print_count(place->target.omitted_link_count, "link").text);
    if (*cause)
        return print_failure("%s", cause);
    return is_whole ? COMMAND_DONE
                    : print_failure("cannot write to %s: %s", place->text, place->target.error);
}

static bool collect(void *buffer, struct bytes data)
{
    buffer_add(buffer, data.data, data.size);
    return true;
}

static int explain_download(const struct content_stream *stream, const char *folder, int outcome)
{
    return print_failure("cannot download from %s to %s: %s", stream->node, folder,
                         content_stream_explain(stream->client, outcome));
}

int destination_download(struct destination *destination, struct client *client,
                         const struct control_run *run)
{
    CLEANUP(place_close) struct place place = {.path.use = SAFE_PATH_DOWNLOAD};
    struct progress_transfer transfer = {.activity = "downloading"};
    const struct content_stream stream = {.client = client,
                                          .job = run->job,
                                          .ref = run->files,
                                          .node = run->node,
                                          .on_progress = progress_bar_on_bytes,
                                          .progress_context = &transfer};
    CLEANUP(buffer_deinit) struct buffer start = {0};
    int outcome = destination->literal
                      ? content_stream_download_range(&stream, 0, ARCHIVE_START_SIZE, collect, &start)
                      : 0;
    progress_bar_erase();
    if (outcome)
        return explain_download(&stream, destination->path, outcome);
    RETURN_IF_ERROR(
        place_open(&place, destination,
                   destination->literal && !archive_starts_with(buffer_view(&start), destination->literal)));
    place.target.expected = &destination->expected;
    // A copy in the agent's store arrives faster and can be resumed, but is not needed.
    outcome = run->files.size_bytes > CONTENT_PIECE_SIZE_MAX
                  ? content_stream_await(&stream, CONTROL_CONTENT_FETCH)
                  : 0;
    transfer.activity = "writing";
    if (!outcome || outcome == CONTROL_CONTENT_NO_SPACE)
        outcome = content_stream_download(&stream, archive_unpack, &place.target);
    destination->file_count += place.target.file_count;
    destination->has_unexpected |= place.target.has_unexpected;
    if (!outcome || outcome == CONTENT_STREAM_STOPPED)
        return place_finish(&place, "");
    (void)archive_finish(&place.target);
    progress_bar_erase();
    return explain_download(&stream, place.text, outcome);
}

static int install(const char *files, const char *path)
{
    const char *home = getenv("HOME");
    if (*path != '/' && (!home || chdir(home) != 0))
        return print_failure("%s: the user has no home folder; use an absolute path", path);
    CLEANUP(place_close) struct place place = {.path.use = SAFE_PATH_WRITE};
    AUTO_FREE char *contents = print_new("%s/.", files);
    struct archive_source source = {.paths = (const char *[]){contents}, .path_count = 1};
    RETURN_IF_ERROR(place_open(
        &place,
        &(struct destination){.path = path, .target = {.policy = ARCHIVE_REPLACE, .keeps_order = true}},
        false));
    archive_pack(&source, archive_unpack, &place.target);
    if (place.target.superseded_count)
        print_line("left %s alone that a later `katydid cp` has written",
                   print_count(place.target.superseded_count, "file").text);
    return place_finish(&place, source.error);
}

int destination_main(int argc, char **argv)
{
    const char *files = getenv(ENVIRONMENT_FILES);
    int status = COMMAND_DONE;
    if (argc == 2 && strcmp(argv[0], "put") == 0 && argv[1][0] && files)
        return install(files, argv[1]);
    if (argc < 2 || strcmp(argv[0], "find") != 0)
        return print_usage(DESTINATION_ARGUMENT " is only for the jobs of `katydid cp`");
    for (int i = 1; i < argc; i++) {
        if (!archive_has_match(argv[i]))
            status = print_failure("%s: %s", argv[i], strerror(access(argv[i], F_OK) ? errno : ENOENT));
    }
    return status;
}
