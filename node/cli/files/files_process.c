#include "node/cli/files/files_process.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "node/cli/files/archive.h"
#include "node/os/file.h"

enum { SOURCE_WORD_COUNT = 5, SLICE_BYTES = 16 * 1024, COLLECT_TRY_COUNT = 3 };

// Static, because nftw() passes no context.
static struct files_report report;
static struct hasher hasher;
static const char *partial_folder; // is emptied after a failure

static void clear(const char *folder)
{
    // The folder itself goes too if this user is the agent's.
    (void)file_remove_tree(AT_FDCWD, folder);
}

static _Noreturn void end(enum files_outcome outcome, const char *detail)
{
    report.outcome = outcome;
    snprintf(report.detail, sizeof report.detail, "%.255s", detail);
    if (outcome != FILES_DONE && partial_folder)
        clear(partial_folder);
    _exit(file_write_at(SPAWN_VALUES_FD, &report, sizeof report, 0) != 0);
}

static _Noreturn void fail_at(const char *path)
{
    char text[sizeof report.detail];
    const int error = errno;
    snprintf(text, sizeof text, "%s: %.200s", strerror(error), path);
    end(error == ENOSPC ? FILES_NO_SPACE : FILES_FAILED, text);
}

// Ends the process unless a function of content_stream.h has succeeded. `error` is that of the archive.
static void require(int outcome, const char *error)
{
    switch (outcome) {
    case CONTROL_CONTENT_OK:
        return;
    case CONTROL_CONTENT_INTERRUPTED:
        end(FILES_DIED, "");
    case CONTROL_CONTENT_MISSING:
        end(FILES_MISSING, "");
    case CONTROL_CONTENT_NO_SPACE:
        end(FILES_NO_SPACE, "");
    case CONTROL_CONTENT_UNREACHABLE:
        end(FILES_UNREACHABLE, "");
    case CONTENT_STREAM_STOPPED:
        end(FILES_FAILED, error);
    case CONTENT_STREAM_CHANGED:
        end(FILES_FAILED, "they kept changing while they were read");
    case CONTENT_STREAM_TOO_LARGE:
        end(FILES_FAILED, "they are larger than 64 GiB");
    default:
        end(FILES_FAILED, "they do not match their hash");
    }
}

// Only the runner can make a new connection.
static bool await_reply(void *context, int socket)
{
    struct pollfd ready = {.fd = socket, .events = POLLIN};
    (void)context;
    if (socket < 0 || poll(&ready, 1, -1) < 0 || ready.revents != POLLIN)
        end(FILES_INTERRUPTED, "");
    return true;
}

// --- fingerprints ---

static int add_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    (void)position;
    if (kind == FTW_NS)
        return 1;
    const int64_t numbers[] = {status->st_mode, status->st_size, status->st_ctim.tv_sec,
                               status->st_ctim.tv_nsec};
    hasher_add_text(&hasher, path);
    hasher_add(&hasher, numbers, sizeof numbers);
    return 0;
}

// Hashes the names and the inodes' change times, which no program can set. Git's index relies on the same.
static struct hash fingerprint_of(const char *folder)
{
    hasher_start(&hasher, "katydid-staged-fingerprint");
    hasher_add_u64(&hasher, nftw(folder, add_entry, 2 * ARCHIVE_DEPTH_MAX, FTW_PHYS) == 0);
    return hasher_finish(&hasher);
}

// Waits for the next tick of the clock that stamps files, so that any further change gets another time.
static void await_tick(void)
{
    struct timespec tick = {0};
    clock_getres(CLOCK_REALTIME_COARSE, &tick);
    nanosleep(&tick, NULL);
}

// --- tasks ---

// Looks at the disk often, because small files take far more space there than in the archive.
static bool unpack_within_space(void *context, struct bytes data)
{
    struct archive_target *target = context;
    for (size_t at = 0; at < data.size; at += SLICE_BYTES) {
        const bool is_good =
            archive_unpack(target, bytes_of(data.data + at, MIN_OF(data.size - at, (size_t)SLICE_BYTES)));
        if (!files_space_bytes(target->directory))
            end(FILES_NO_SPACE, "");
        if (!is_good)
            return false;
    }
    return true;
}

static void unpack(struct client *client, const char *const source[SOURCE_WORD_COUNT])
{
    struct content_stream stream = {.client = client,
                                    .job = source[0],
                                    .ref.size_bytes = strtoull(source[2], NULL, 10),
                                    .node = source[3][0] ? source[3] : NULL};
    (void)!hex_decode(source[1], &stream.ref.hash, HASH_SIZE);
    require(content_stream_await(&stream, CONTROL_CONTENT_FETCH), "");
    (void)mkdir(source[4], 0755);
    struct archive_target target = {.directory =
                                        open(source[4], O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
    if (target.directory < 0)
        fail_at(source[4]);
    if (files_space_bytes(target.directory) < stream.ref.size_bytes)
        end(FILES_NO_SPACE, "");
    require(content_stream_download(&stream, unpack_within_space, &target), target.error);
    if (!archive_finish(&target))
        end(FILES_FAILED, target.error);
    close(target.directory);
}

static void stage(struct client *client, const char *folder, const char *const *sources, size_t word_count)
{
    partial_folder = folder;
    clear(folder);
    (void)mkdir(folder, 0700);
    if (chdir(folder) != 0)
        fail_at(folder);
    for (size_t i = 0; i + SOURCE_WORD_COUNT <= word_count; i += SOURCE_WORD_COUNT)
        unpack(client, sources + i);
    report.fingerprints[0] = fingerprint_of(folder);
    await_tick();
}

static const char *find_unmatched(const char *const *globs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CLEANUP(globfree) glob_t found = {0};
        if (glob(globs[i], GLOB_NOSORT, NULL, &found) == GLOB_NOMATCH)
            return globs[i];
    }
    return "";
}

static void collect(struct client *client, const char *job, const char *const *globs, size_t count)
{
    struct content_stream stream = {.client = client, .job = job};
    struct archive_source source = {
        .paths = globs, .path_count = count, .is_globs = true, .allows_growth = true};
    int outcome = CONTENT_STREAM_CHANGED;
    for (int i = 0; i < COLLECT_TRY_COUNT && outcome == CONTENT_STREAM_CHANGED; i++) {
        require(content_stream_hash(archive_pack, &source, &stream.ref), source.error);
        if (!source.entry_count)
            end(FILES_DONE, globs[0]);
        outcome = content_stream_upload(&stream, archive_pack, &source);
    }
    require(outcome, source.error);
    report.collected = stream.ref;
    end(FILES_DONE, find_unmatched(globs, count));
}

static void finish(struct client *client, const char *const *words, size_t count)
{
    enum { JOB = FILES_FOLDER_COUNT, HOME, DIRECTORY, GLOBS };
    for (size_t i = 0; i < FILES_FOLDER_COUNT; i++)
        report.fingerprints[i] = fingerprint_of(words[i]);
    if (count <= GLOBS)
        return;
    for (size_t i = words[DIRECTORY][0] == '/' ? DIRECTORY : HOME; i <= DIRECTORY; i++)
        if (chdir(words[i]) != 0)
            fail_at(words[i]);
    collect(client, words[JOB], words + GLOBS, count - GLOBS);
}

_Noreturn void files_process_main(void)
{
    struct client client = {.directory = (char[]){""}, .socket = STDOUT_FILENO, .wait = await_reply};
    struct buffer input = {0};
    const char *words[8 + DEFINITION_PATH_COUNT_MAX + SOURCE_WORD_COUNT * LIMIT_UPSTREAM_COUNT_MAX];
    size_t count = 0;
    prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    prctl(PR_SET_NAME, "katydid-files", 0, 0, 0);
    if (file_read(STDIN_FILENO, SIZE_MAX, &input) != 0)
        fail_at("standard input");
    buffer_add_u8(&input, 0);
    for (size_t at = 0; at + 1 < input.size && count < COUNT_OF(words); at += strlen(words[count++]) + 1)
        words[count] = (const char *)input.data + at;
    if (count > 1 && strcmp(words[0], "stage") == 0)
        stage(&client, words[1], words + 2, count - 2);
    else if (count > FILES_FOLDER_COUNT && strcmp(words[0], "finish") == 0)
        finish(&client, words + 1, count - 1);
    else if (count > 1 && strcmp(words[0], "clear") == 0)
        clear(words[1]);
    end(FILES_DONE, "");
}
