// secret_input.c - reads the value of a secret. It never passes through stdio or a growing buffer, whose
// copies could not be wiped.
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/commands/secrets/secret.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/keys/passphrase.h"
#include "node/cli/output/print.h"
#include "node/os/file.h"
#include "node/runner/masking/masker.h"

static int read_file(int file, const char *source, struct secret_value *value)
{
    for (ssize_t size = 1; size != 0 && value->size < sizeof value->data;) {
        size = read(file, value->data + value->size, sizeof value->data - value->size);
        if (size < 0 && errno != EINTR)
            return print_failure("cannot read %s: %s", source, strerror(errno));
        value->size += size > 0 ? (size_t)size : 0;
    }
    // A single line of text loses its line ending. Anything else, such as a private key, is stored exactly.
    const uint8_t *newline = memchr(value->data, '\n', value->size);
    if (newline && newline == value->data + value->size - 1 &&
        name_is_text(bytes_of(value->data, value->size), SIZE_MAX))
        value->size -= value->size > 1 && newline[-1] == '\r' ? 2 : 1;
    return COMMAND_DONE;
}

static int read_terminal(const char *name, struct secret_value *value)
{
    char *first = NULL, *second = NULL;
    int status = COMMAND_DONE;
    if (!passphrase_prompt(print_format("value of %.100s: ", name).text, &first))
        status = print_failure("no value was entered; pipe it into this command, or use --from-file FILE");
    else if (strlen(first) >= PASSPHRASE_SIZE_MAX)
        status = print_failure("the value is too long for a prompt; use --from-file FILE");
    else if (first[0] && (!passphrase_prompt("again: ", &second) || strcmp(first, second) != 0))
        status = print_failure("the two values differ; nothing was changed");
    else
        memcpy(value->data, first, value->size = strlen(first));
    passphrase_wipe(first);
    passphrase_wipe(second);
    return status;
}

int secret_input_read(const struct secret_command *command, struct secret_value *ret_value)
{
    const char *path = command_line_find(command->line, "from-file");
    ret_value->size = 0;
    if (path) {
        CLEANUP(file_close_fd) int file = safe_path_open_file(path);
        // The path is not printed, in case the value was typed in its place.
        if (file < 0)
            return print_failure("cannot open the file given with --from-file: %s", strerror(errno));
        RETURN_IF_ERROR(read_file(file, path, ret_value));
    } else {
        RETURN_IF_ERROR(isatty(STDIN_FILENO) ? read_terminal(command->shown.text, ret_value)
                                             : read_file(STDIN_FILENO, "standard input", ret_value));
    }
    if (!ret_value->size)
        return print_failure("the value of %s is empty, so nothing was changed; pipe the value into this "
                             "command, or use --from-file FILE",
                             command->shown.text);
    if (ret_value->size > SECRET_VALUE_SIZE_MAX)
        return print_failure(
            "the value of %s is larger than %d KiB; encrypt a large file yourself, and store "
            "its key as the secret",
            command->shown.text, SECRET_VALUE_SIZE_MAX / 1024);
    if (ret_value->size < MASKER_SIZE_MIN)
        print_notice("the value of %s is shorter than %d bytes, so it is not masked in the output of jobs",
                     command->shown.text, MASKER_SIZE_MIN);
    return COMMAND_DONE;
}
