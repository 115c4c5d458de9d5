// key_grant.c - `key grant`: makes somebody an operator, or changes what one may do and for how long.
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/agent/node_options.h"
#include "node/cli/agent/root_key.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands/key.h"
#include "node/cli/commands/key_request.h"
#include "node/cli/job/zone_file.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/cli/output/time_option.h"
#include "node/io/clock.h"

struct granting {
    struct session session;
    struct arena arena; // of the lists
    struct authority_entry entry;
    const struct authority_log_grant *before; // NULL: no operator yet
};

// ---- whom ----

static int read_request(const char *path, struct key_request *ret_request)
{
    char text[KEY_REQUEST_ROOM + 2] = "";
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "re");
    if (!file)
        return print_failure("%s: %s", path, strerror(errno));
    bool is_read = fgets(text, sizeof text, file) && key_request_parse(text, ret_request);
    if (!is_stdin)
        fclose(file);
    return is_read ? COMMAND_DONE
                   : print_failure("%s: no request, or not all of it; `katydid key request NAME` prints one",
                                   path);
}

static int take_request(struct granting *granting, const char *path)
{
    struct key_request request;
    const struct trust *trust = &granting->session.trust;
    int status = read_request(path, &request);
    if (status != COMMAND_DONE)
        return status;
    if (!hash_equal(&request.fleet.hash, &trust->log.fleet.hash))
        return print_failure("%s asks for another fleet than this one", path);
    const struct authority_log_operator *same = key_find_operator(trust, request.name);
    if (same && !same->is_revoked && memcmp(&same->key, &request.key, sizeof same->key) != 0)
        return print_failure("there is an operator %s already; revoke the old key first, or let the request "
                             "have another name",
                             request.name);
    memcpy(granting->entry.operator_.name, request.name, NAME_ROOM);
    granting->entry.operator_.key = request.key;
    return COMMAND_DONE;
}

static int take_operator(struct granting *granting, const char *name)
{
    const struct authority_log_operator *operator_ = key_find_operator(&granting->session.trust, name);
    if (!operator_)
        return print_status(COMMAND_NOT_FOUND,
                            "%s: no such file, and no operator of that name; `katydid key list` shows them",
                            name);
    memcpy(granting->entry.operator_.name, operator_->name, strlen(operator_->name) + 1);
    granting->entry.operator_.key = operator_->key;
    return COMMAND_DONE;
}

static int take_whom(const struct command_line *line, struct granting *granting)
{
    const char *whom = command_line_argument(line, 1);
    bool is_request = strcmp(whom, "-") == 0 || access(whom, F_OK) == 0;
    int status = is_request ? take_request(granting, whom) : take_operator(granting, whom);
    if (status != COMMAND_DONE)
        return status;
    const struct node_id id = node_id_of(&granting->entry.operator_.key);
    const struct authority_log_operator *known =
        authority_log_find_operator(&granting->session.trust.log, &id);
    if (known && known->is_revoked)
        return print_failure(
            "the key of %s was revoked, for good; a new one begins with `katydid key request "
            "%s` on their machine",
            known->name, known->name);
    granting->before = known ? &known->grants[known->grant_count - 1] : NULL;
    return COMMAND_DONE;
}

// ---- what ----

struct words {
    const char *const *items;
    size_t count;
};

// Values of a repeatable option; without it what there was before, or "*".
static int read_words(const struct command_line *line, const char *option, struct arena *arena,
                      struct words *words)
{
    static const char *const ALL[] = {"*"};
    size_t count = 0;
    while (command_line_find_nth(line, option, count))
        count++;
    if (count > LIMIT_SCOPE_COUNT_MAX)
        return print_usage("--%s: at most %d", option, LIMIT_SCOPE_COUNT_MAX);
    if (!count && !words->items)
        *words = (struct words){ALL, 1};
    if (!count)
        return COMMAND_DONE;
    arena->ceiling = SIZE_MAX;
    const char **items = arena_take(arena, count, sizeof *items);
    for (size_t i = 0; i < count; i++) {
        items[i] = command_line_find_nth(line, option, i);
        if (strcmp(items[i], "*") != 0 && !name_is_valid(bytes_of_text(items[i])))
            return print_usage("--%s `%.80s` is no name", option, items[i]);
    }
    *words = (struct words){items, count};
    return COMMAND_DONE;
}

static int check_actions(const struct words *actions)
{
    static const char *const KNOWN[] = {"*", "define", "pause", "trigger", "invite"};
    for (size_t i = 0; i < actions->count; i++) {
        bool is_known = false;
        for (size_t k = 0; k < COUNT_OF(KNOWN); k++)
            is_known = is_known || strcmp(actions->items[i], KNOWN[k]) == 0;
        if (!is_known)
            return print_usage("--action `%.80s`: write define, pause, trigger or invite", actions->items[i]);
    }
    return COMMAND_DONE;
}

static int read_expires(const struct command_line *line, int64_t *ret_ms)
{
    const char *text = command_line_find(line, "expires");
    struct zone_file zone;
    struct typed_time time = {0};
    if (!text)
        return COMMAND_DONE;
    if (strcmp(text, "never") == 0) {
        *ret_ms = 0;
        return COMMAND_DONE;
    }
    zone_file_open_local(&zone);
    struct typed_time_context context = {zone.zone, clock_wall_ms(), TYPED_TIME_FUTURE};
    int status = time_option_read(line, "expires", &context, &time);
    if (status != COMMAND_DONE)
        return status;
    if (time.ms <= context.now_ms)
        return print_usage("--expires %s: that time has passed", text);
    *ret_ms = time.ms;
    return COMMAND_DONE;
}

static int take_scope(const struct command_line *line, struct granting *granting)
{
    struct scope *scope = &granting->entry.operator_.scope;
    if (granting->before) {
        *scope = granting->before->scope;
        granting->entry.operator_.not_after_ms = granting->before->not_after_ms;
        granting->entry.operator_.granted_ms = granting->before->granted_ms;
    }
    if (command_line_has(line, "expires"))
        granting->entry.operator_.granted_ms = clock_wall_ms();
    struct words namespaces = {scope->namespaces, scope->namespace_count},
                 actions = {scope->actions, scope->action_count}, users = {scope->users, scope->user_count};
    int status = read_words(line, "namespace", &granting->arena, &namespaces);
    if (status == COMMAND_DONE)
        status = read_words(line, "action", &granting->arena, &actions);
    if (status == COMMAND_DONE)
        status = check_actions(&actions);
    if (status == COMMAND_DONE)
        status = read_words(line, "user", &granting->arena, &users);
    *scope = (struct scope){namespaces.items, namespaces.count, scope->labels, actions.items,
                            actions.count,    users.items,      users.count};
    if (status == COMMAND_DONE && command_line_has(line, "label"))
        status = node_options_labels(line, &granting->arena, &scope->labels);
    return status == COMMAND_DONE ? read_expires(line, &granting->entry.operator_.not_after_ms) : status;
}

// ---- done ----

static void print_granted(const struct command_line *line, const struct granting *granting)
{
    const char *name = granting->entry.operator_.name;
    const struct node_id id = node_id_of(&granting->entry.operator_.key);
    char text[2 * NODE_ID_SIZE + 1], until[PRINT_ROOM];
    int64_t end_ms = granting->entry.operator_.not_after_ms;
    hex_encode(id.b, NODE_ID_SIZE, text);
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:s, s:s, s:o, s:o}", "name", name, "id", text, "number",
                                 document_number(granting->entry.number), "expires", document_time(end_ms)));
        return;
    }
    if (granting->before)
        print_line("operator %s (%.8s): changed; `katydid key list` shows it", name, text);
    else
        print_line("operator %s (%.8s) may sign now; nothing has to be sent back. Let them read you the id "
                   "that `key request` showed: it must be %.8s",
                   name, text, text);
    if (end_ms) {
        print_relative(end_ms, clock_wall_ms(), until);
        print_line(
            "the term ends %s; jobs that only %s signed stop then, unless somebody takes them over with "
            "`katydid key revoke %s --adopt`",
            until, name, name);
    }
}

static int grant(const struct command_line *line, struct granting *granting)
{
    struct root_key root = {0};
    struct buffer record = {0};
    int status = session_open(line, &granting->session);
    if (status == COMMAND_DONE)
        status = take_whom(line, granting);
    if (status == COMMAND_DONE)
        status = take_scope(line, granting);
    if (status == COMMAND_DONE)
        status = root_key_open(line, &granting->session.trust, &root);
    if (status == COMMAND_DONE) {
        granting->entry.change = AUTHORITY_OPERATOR;
        root_key_sign(&root, &granting->entry, &record);
        status = session_put(&granting->session, &record);
    }
    if (status == COMMAND_DONE)
        print_granted(line, granting);
    root_key_close(&root);
    return status;
}

int key_grant(const struct command_line *line)
{
    struct granting granting = {.session = {.client = {.socket = -1}}};
    int status = grant(line, &granting);
    session_close(&granting.session);
    arena_deinit(&granting.arena);
    return status;
}
