#include "node/cli/output/password_hint.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/cli/output/print.h"

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"

static bool ends_with(const char *text, const char *suffix)
{
    return strlen(text) >= strlen(suffix) && strcasecmp(text + strlen(text) - strlen(suffix), suffix) == 0;
}

static bool is_password_name(const char *name)
{
    static const char *const WORDS[] = {"password", "passwd",  "passphrase", "secret",     "token",
                                        "api_key",  "api-key", "apikey",     "private_key"};
    // These endings say where a password is.
    static const char *const PLACES[] = {"file", "path", "dir", "command", "cmd", "_fd", "-fd", "stdin"};
    bool is_password = ends_with(name, "_pass") || ends_with(name, "_pwd");
    for (size_t i = 0; i < COUNT_OF(WORDS); i++)
        is_password |= strcasestr(name, WORDS[i]) != NULL;
    for (size_t i = 0; i < COUNT_OF(PLACES); i++)
        is_password &= !ends_with(name, PLACES[i]);
    return is_password;
}

// Returns the name in the first "NAME=value" or "--name value" of `command` that looks like a password, or
// "".
static struct print_text find_in_command(const char *command)
{
    for (const char *at = command; *(at += strcspn(at, NAME_CHARACTERS));) {
        const size_t size = strspn(at, NAME_CHARACTERS);
        const struct print_text name = print_format("%.*s", (int)MIN_OF(size, (size_t)60), at);
        const bool has_value = at[size] == '=' || (at[size] == ' ' && at[0] == '-' && at[size + 1] != '-');
        at += size;
        if (has_value && !strchr("$` ", at[1 + strspn(at + 1, "\"'")]) && is_password_name(name.text))
            return name;
    }
    return (struct print_text){""};
}

bool password_hint_find(const struct definition *definition, char ret_hint[PASSWORD_HINT_SIZE])
{
    CLEANUP(buffer_deinit) struct buffer command = {0};
    const char *space = strcmp(definition->namespace_name, "main") == 0 ? "" : definition->namespace_name;
    struct print_text name = {""};
    for (size_t i = 0; i < definition->environment_count && !name.text[0]; i++)
        if (definition->environment[i].value[0] && is_password_name(definition->environment[i].key))
            name = print_format("%.60s", definition->environment[i].key);
    const bool is_variable = name.text[0];
    for (size_t i = 0; i < definition->argument_count; i++)
        buffer_add_format(&command, "%s ", definition->argv[i]);
    if (definition_find_stream(definition))
        buffer_add_format(&command, "%s ", definition_find_stream(definition)->command);
    buffer_add_text(&command, definition->script ? definition->script : "");
    buffer_add_text(&command, definition->shell ? definition->shell : "");
    buffer_add_u8(&command, 0);
    if (!is_variable)
        name = find_in_command((const char *)command.data);
    if (!name.text[0])
        return false;
    const char *secret = is_variable ? name.text : "NAME";
    snprintf(
        ret_hint, PASSWORD_HINT_SIZE,
        "%.60s looks like a secret, and every node can read job definitions; store it with `katydid secret "
        "set %s%s%.60s` and use `--secret %.60s`, or `secrets:` in a job file",
        name.text, space, space[0] ? "/" : "", secret, secret);
    return true;
}
