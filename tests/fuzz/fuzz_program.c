// fuzz_program.c - lets exec_check and set_id_check examine a program and a shell command of the job's user.
// The product exempts both from the sanitizers, so this target compiles them again (CMakeLists.txt).
//
// Input: the program's content, the command and the search path, separated by form feeds.
#include <string.h>
#include <sys/stat.h>

#include "node/runner/exec/set_id_check.h"
#include "proto/record/definition.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/scratch.h"

static enum exec_check_kind diagnose(const struct definition *definition, const char *search_path)
{
    const struct exec_check_subject subject = exec_check_subject_of(definition, "n1");
    struct exec_check result = {0};
    exec_check_find(&subject, search_path, &result);
    const struct reason reason = exec_check_explain(&subject, &result);
    assert(!reason.packed[0] == (result.kind == EXEC_CHECK_NONE));
    assert(name_is_text(bytes_of_text(reason.packed), sizeof reason.packed)); // or no record could carry it
    return result.kind;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader = reader_of(bytes_of(data, size));
    char found[EXEC_CHECK_SIZE], option[] = "-c";
    struct stat status;
    scratch_reset();
    const struct bytes content = scratch_split(&reader, '\f');
    const char *program = scratch_write("program", content);
    char *command = scratch_text(scratch_split(&reader, '\f'));
    const char *search_path = reader.rest.size ? scratch_text(reader.rest) : scratch_path("");
    scratch_write("mail", bytes_of_text(""));

    const enum exec_check_kind kind = diagnose(&(struct definition){.argv = &program}, search_path);
    assert(kind != EXEC_CHECK_MISSING &&
           (kind != EXEC_CHECK_CRLF || memchr(content.data, '\r', content.size)));
    diagnose(&(struct definition){.shell = command}, search_path);
    diagnose(&(struct definition){.script = scratch_text(content)}, search_path);

    set_id_check_find((char *[]){scratch_text(bytes_of_text(program)), command, option, command, NULL},
                      search_path, found);
    assert(!found[0] || (stat(found, &status) == 0 && status.st_mode & (S_ISUID | S_ISGID)));
    return 0;
}
