#include "node/cli/jobfile/standard_input.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/output/print.h"
#include "node/os/file.h"

enum { NOTICE_MS = 2000, SILENCE_MS_MAX = 15000 };

bool standard_input_is_requested(const struct command_line *line)
{
    const char *text = command_line_find(line, "stdin");
    return text && strcmp(text, "-") == 0;
}

static bool is_read_by(const struct command_value *value)
{
    static const char *const PATHS[] = {"-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"};
    for (size_t i = 0; i < COUNT_OF(PATHS); i++)
        if (strcmp(value->text, PATHS[i]) == 0)
            return strcmp(value->option->argument, "FILE") == 0;
    return false;
}

bool standard_input_is_available(const struct command_line *line)
{
    for (size_t i = 0; i < line->value_count; i++)
        if (is_read_by(&line->values[i]))
            return false;
    if (command_line_has(line, "stdin") || command_line_has(line, "no-stdin"))
        return false;
    const int flags = fcntl(STDIN_FILENO, F_GETFL); // nohup leaves it write-only
    return flags >= 0 && (flags & O_ACCMODE) != O_WRONLY && !isatty(STDIN_FILENO);
}

// Returns the parent of `pid` if that process only passes its input on to one command, or else 0.
static long skip_wrapper(long pid)
{
    static const char *const WRAPPERS[] = {"(sudo) ",    "(doas) ", "(runuser) ",
                                           "(timeout) ", "(time) ", "(flock) "};
    char text[64]; // "PID (NAME) STATE PARENT ...", see proc(5)
    file_read_text(AT_FDCWD, print_format("/proc/%ld/stat", pid).text, 0, text, sizeof text);
    for (size_t i = 0; i < COUNT_OF(WRAPPERS); i++) {
        const char *name = strstr(text, WRAPPERS[i]);
        if (name)
            return strtol(name + strlen(WRAPPERS[i]) + 1, NULL, 10);
    }
    return 0;
}

static bool is_shared_with_caller(void)
{
    struct stat own, other;
    long caller = getppid();
    for (long parent; (parent = skip_wrapper(caller));)
        caller = parent;
    return fstat(STDIN_FILENO, &own) == 0 && stat(print_format("/proc/%ld/fd/0", caller).text, &other) == 0 &&
           own.st_dev == other.st_dev && own.st_ino == other.st_ino;
}

// Returns true once there is data or the input has ended. A negative `wait_ms` sets no limit.
static bool await_input(int wait_ms)
{
    return poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, wait_ms) > 0;
}

static bool has_data(void)
{
    int size = 0;
    return ioctl(STDIN_FILENO, FIONREAD, &size) == 0 && size;
}

int standard_input_refuse_size(void)
{
    return print_failure("standard input and the command exceed %d KiB together, so nothing was done; "
                         "compress the input, or let the command download it",
                         STANDARD_INPUT_SIZE_MAX / 1024);
}

static int read_to_end(int silence_ms, struct buffer *out)
{
    while (out->size <= STANDARD_INPUT_SIZE_MAX) {
        uint8_t chunk[4096];
        if (!await_input(silence_ms))
            return print_failure("standard input is open but was silent for %d s, so nothing was run; add -n "
                                 "to run without input, or `--stdin -` to wait for its end",
                                 SILENCE_MS_MAX / 1000);
        const ssize_t size = read(STDIN_FILENO, chunk, sizeof chunk);
        if (size < 0)
            return print_failure("cannot read standard input: %s; nothing was done", strerror(errno));
        if (size == 0)
            return COMMAND_DONE;
        buffer_add(out, chunk, (size_t)size);
    }
    return standard_input_refuse_size();
}

// Reads input that no option asked for. The rest of a file that the caller has begun to read is not meant for
// the nodes: it holds the next lines of a `while read` loop, or the script itself. Any other file is rewound.
static int read_unrequested(struct buffer *out)
{
    if (lseek(STDIN_FILENO, 0, SEEK_CUR) > 0) {
        if (has_data())
            print_notice(
                "standard input is left to the calling script; `--stdin -` sends the rest of it, and "
                "-n hides this notice");
        return COMMAND_DONE;
    }
    if (!await_input(NOTICE_MS))
        print_notice("waiting for standard input; -n runs the command without it");
    const int status = read_to_end(SILENCE_MS_MAX, out);
    if (out->size && lseek(STDIN_FILENO, -(off_t)out->size, SEEK_CUR) < 0 && is_shared_with_caller())
        print_notice("read %s from the standard input of the calling script; in a `while read` loop, add -n",
                     print_count(out->size, "byte").text);
    return status;
}

int standard_input_read(const struct command_line *line, struct arena *arena, struct bytes *ret_input)
{
    CLEANUP(buffer_deinit) struct buffer input = {0};
    for (size_t i = 0; i < line->value_count; i++)
        if (is_read_by(&line->values[i]))
            return print_usage("--%s and --stdin cannot both read standard input; give --%s a file",
                               line->values[i].option->name, line->values[i].option->name);
    RETURN_IF_ERROR(standard_input_is_requested(line) ? read_to_end(-1, &input) : read_unrequested(&input));
    *ret_input = bytes_of(input.size ? arena_text(arena, buffer_view(&input)) : "", input.size);
    return COMMAND_DONE;
}

enum standard_input_state standard_input_peek(const struct command_line *line, int wait_ms)
{
    if (!standard_input_is_available(line))
        return STANDARD_INPUT_NONE;
    // dash shares even a file that it redirects to one command, but a loop would have read from that file.
    // A pipe has no position, so a loop looks like a here-document or a wrapper script.
    const off_t position = lseek(STDIN_FILENO, 0, SEEK_CUR);
    if (position != 0 && is_shared_with_caller())
        return position < 0 && has_data() ? STANDARD_INPUT_SHARED : STANDARD_INPUT_NONE;
    if (!await_input(wait_ms))
        return STANDARD_INPUT_SILENT;
    return has_data() ? STANDARD_INPUT_UNREAD : STANDARD_INPUT_NONE;
}
