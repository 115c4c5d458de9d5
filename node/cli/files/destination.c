#include "node/cli/files/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/cli/output/progress_bar.h"
#include "node/os/file.h"
#include "node/runner/exec/environment.h"

struct place {
    char *folder; // owned; ends with a slash
    char *name;   // owned, or NULL
    struct archive_target target;
};

static void place_close(struct place *place)
{
    file_close_fd(&place->target.directory);
    free(place->folder);
    free(place->name);
}

// Creates the missing folders of `path`, which ends with a slash, durably. Returns false and sets errno on
// failure.
static bool make_folders(const char *path)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        AUTO_FREE char *folder = print_new("%.*s", (int)(slash - path), path),
                       *parent = print_new("%s/..", folder);
        if (file_exists(AT_FDCWD, folder))
            continue;
        if (mkdir(folder, 0777) != 0 && errno != EEXIST)
            return false;
        CLEANUP(file_close_fd) int fd = open(parent, O_RDONLY | O_CLOEXEC);
        if (fd >= 0 && fsync(fd) != 0)
            return false;
    }
    return true;
}

static int place_open(struct place *place, const struct destination *destination, bool is_folder)
{
    const char *path = destination->path, *subfolder = destination->subfolder;
    const char *separator = path[strlen(path) - 1] == '/' ? "" : "/";
    struct stat status;
    *place = (struct place){.target = destination->target};
    place->target.directory = -1;
    if (subfolder && (strchr(subfolder, '/') || !subfolder[strspn(subfolder, ".")]))
        return print_failure("`%s` cannot be the name of a folder", subfolder);
    if (is_folder || subfolder || !*separator || (stat(path, &status) == 0 && S_ISDIR(status.st_mode))) {
        place->folder =
            print_new("%s%s%s%s", path, separator, subfolder ? subfolder : "", subfolder ? "/" : "");
    } else {
        AUTO_FREE char *resolved = realpath(path, NULL); // as with scp, a link that is named stays a link
        path = resolved ? resolved : path;
        const char *slash = strrchr(path, '/');
        place->folder = slash ? print_new("%.*s/", (int)(slash - path), path) : print_new("./");
        place->target.rename = place->name = base_copy_text(slash ? slash + 1 : path);
    }
    if (place->name || make_folders(place->folder))
        place->target.directory = open(place->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (place->target.directory < 0)
        return print_failure("%s: %s", place->folder, strerror(errno));
    archive_handle_signals();
    return COMMAND_DONE;
}

// `cause` is why the source has failed, or "".
static int place_finish(struct place *place, const char *cause)
{
    const bool is_whole = archive_finish(&place->target);
    progress_bar_erase();
    if (*cause)
        return print_failure("%s", cause);
    return is_whole ? COMMAND_DONE : print_failure("in %s: %s", place->folder, place->target.error);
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
    CLEANUP(place_close) struct place place = {0};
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
    // A copy in the agent's store arrives faster and can be resumed, but is not needed.
    outcome = run->files.size_bytes > CONTENT_PIECE_SIZE_MAX
                  ? content_stream_await(&stream, CONTROL_CONTENT_FETCH)
                  : 0;
    transfer.activity = "writing";
    if (!outcome || outcome == CONTROL_CONTENT_NO_SPACE)
        outcome = content_stream_download(&stream, archive_unpack, &place.target);
    destination->file_count += place.target.file_count;
    if (!outcome || outcome == CONTENT_STREAM_STOPPED)
        return place_finish(&place, "");
    (void)archive_finish(&place.target);
    progress_bar_erase();
    return explain_download(&stream, place.folder, outcome);
}

static int install(const char *files, const char *path)
{
    const char *home = getenv("HOME");
    if (*path != '/' && (!home || chdir(home) != 0))
        return print_failure("%s: the user has no home folder; use an absolute path", path);
    CLEANUP(place_close) struct place place = {0};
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
