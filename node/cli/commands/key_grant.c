// `key request`, `key grant`: somebody becomes an operator, or what one may do and for how long is changed.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/agent/option.h"
#include "node/cli/agent/passphrase.h"
#include "node/cli/agent/place.h"
#include "node/cli/agent/session.h"
#include "node/cli/commands/key.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/clock.h"
#include "proto/ids.h"
#include "proto/name.h"

// ---- the request ----

enum { KEY_REQUEST_ROOM = 320 };

// What a new operator hands to the holder of the root key: one line, and nothing secret in it.
//
//   katydid-request-1 NAME FLEET KEY CHECK
// FLEET and KEY are 64 digits, CHECK is the beginning of a hash over the rest, against slips in copying. Who
// might have changed it on its way is found out by comparing the id that both commands show.
struct key_request {
    char name[NAME_ROOM];
    struct fleet_id fleet;
    struct public_key key;
};

#define WORD "katydid-request-1"

static struct print_text check_of(const struct key_request *request)
{
    struct hasher hasher;
    hasher_start(&hasher, WORD);
    hasher_add_text(&hasher, request->name);
    hasher_add(&hasher, request->fleet.hash.b, HASH_SIZE);
    hasher_add(&hasher, request->key.b, PUBLIC_KEY_SIZE);
    struct hash hash = hasher_finish(&hasher);
    return print_hex(&hash, 4);
}

static void key_request_print(const struct key_request *request, char ret_text[KEY_REQUEST_ROOM])
{
    snprintf(ret_text, KEY_REQUEST_ROOM, "%s %s %.64s %.64s %.8s", WORD, request->name,
             print_hex(&request->fleet, HASH_SIZE).text, print_hex(&request->key, PUBLIC_KEY_SIZE).text,
             check_of(request).text);
}

// False: it is none, or not whole.
static bool key_request_parse(const char *text, struct key_request *ret_request)
{
    char word[20], name[NAME_ROOM + 1], fleet[2 * HASH_SIZE + 1], key[2 * PUBLIC_KEY_SIZE + 1], check[9];
    struct key_request request = {.name = ""};
    if (sscanf(text, "%19s %64s %64s %64s %8s", word, name, fleet, key, check) != 5 ||
        strcmp(word, WORD) != 0 || !name_is_valid(bytes_of_text(name)) ||
        !hex_decode(fleet, request.fleet.hash.b, HASH_SIZE) ||
        !hex_decode(key, request.key.b, PUBLIC_KEY_SIZE))
        return false;
    memcpy(request.name, name, strlen(name) + 1);
    if (strcmp(check, check_of(&request).text) != 0)
        return false;
    *ret_request = request;
    return true;
}

static int load_fleet(const struct command_line *line, struct fleet_id *ret_fleet)
{
    struct pin pin;
    AUTO_FREE char *directory = place_agent(line);
    int status = trust_load_pin(directory, &pin);
    if (status == COMMAND_DONE)
        *ret_fleet = pin.fleet;
    else
        print_notice("a key is made for one fleet: type this on one of its nodes, or name one with --dir");
    return status;
}

// Among the keys of this person, where commands look for it, or where --out says.
static int save(const struct command_line *line, const struct keystore_key *key, char **ret_path)
{
    const char *out = command_line_find(line, "out");
    char *passphrase = NULL, *keys = place_keys(line, &key->fleet);
    int status = out ? COMMAND_DONE : keystore_prepare(keys);
    *ret_path = out ? base_copy_text(out) : keystore_path(keys, KEYSTORE_OPERATOR_FILE);
    if (status == COMMAND_DONE && command_line_has(line, "passphrase"))
        status = passphrase_ask("the key", true, &passphrase);
    if (status == COMMAND_DONE)
        status = keystore_save(*ret_path, key, passphrase);
    passphrase_wipe(passphrase);
    free(keys);
    return status;
}

static void print_made(const struct command_line *line, const struct keystore_key *key, const char *path)
{
    struct key_request request = {.fleet = key->fleet, .key = key->public_key};
    const struct node_id id = node_id_of(&key->public_key);
    const struct print_text hex = print_hex(&id, sizeof id);
    char text[KEY_REQUEST_ROOM];
    memcpy(request.name, key->name, sizeof request.name);
    key_request_print(&request, text);
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:s, s:s, s:s, s:o}", "name", key->name, "id", hex.text, "request", text,
                                 "file", document_text(path)));
        return;
    }
    print_line("%s", text);
    print_notice("your key %.8s is in %s and stays there; give the line above, which is no secret, to the "
                 "holder of the root key, who types `katydid key grant FILE` and sees %.8s too",
                 hex.text, path, hex.text);
}

int key_request(const struct command_line *line)
{
    const char *name = command_line_argument(line, 1);
    CLEANUP(keystore_wipe) struct keystore_key key = {0};
    AUTO_FREE char *path = NULL;
    if (!name_is_valid(bytes_of_text(name)))
        return print_usage("`%.80s` is no name of an operator", name);
    keystore_generate(KEYSTORE_OPERATOR, name, &key);
    RETURN_IF_ERROR(load_fleet(line, &key.fleet));
    RETURN_IF_ERROR(save(line, &key, &path));
    print_made(line, &key, path);
    return COMMAND_DONE;
}

// ---- grant: whom ----

struct granting {
    struct session session;
    struct arena arena; // of the lists
    struct authority_entry entry;
    const struct authority_log_grant *before; // NULL: no operator yet
};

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
    RETURN_IF_ERROR(read_request(path, &request));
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
    RETURN_IF_ERROR(is_request ? take_request(granting, whom) : take_operator(granting, whom));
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
    if (!text || strcmp(text, "never") != 0)
        return option_future(line, "expires", ret_ms);
    *ret_ms = 0;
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
    RETURN_IF_ERROR(read_words(line, "namespace", &granting->arena, &namespaces));
    RETURN_IF_ERROR(read_words(line, "action", &granting->arena, &actions));
    RETURN_IF_ERROR(check_actions(&actions));
    RETURN_IF_ERROR(read_words(line, "user", &granting->arena, &users));
    *scope = (struct scope){namespaces.items, namespaces.count, scope->labels, actions.items,
                            actions.count,    users.items,      users.count};
    RETURN_IF_ERROR(option_labels(line, &granting->arena, &scope->labels));
    return read_expires(line, &granting->entry.operator_.not_after_ms);
}

// ---- done ----

static void print_granted(const struct command_line *line, const struct granting *granting)
{
    const char *name = granting->entry.operator_.name;
    const struct node_id id = node_id_of(&granting->entry.operator_.key);
    const struct print_text hex = print_hex(&id, sizeof id);
    int64_t end_ms = granting->entry.operator_.not_after_ms;
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:s, s:s, s:o, s:o}", "name", name, "id", hex.text, "number",
                                 document_number(granting->entry.number), "expires", document_time(end_ms)));
        return;
    }
    if (granting->before)
        print_line("operator %s (%.8s): changed; `katydid key list` shows it", name, hex.text);
    else
        print_line("operator %s (%.8s) may sign now; nothing has to be sent back. Let them read you the id "
                   "that `key request` showed: it must be %.8s",
                   name, hex.text, hex.text);
    if (end_ms)
        print_line(
            "the term ends %s; jobs that only %s signed stop then, unless somebody takes them over with "
            "`katydid key revoke %s --adopt`",
            print_relative(end_ms, clock_wall_ms()).text, name, name);
}

static void granting_close(struct granting *granting)
{
    session_close(&granting->session);
    arena_deinit(&granting->arena);
}

int key_grant(const struct command_line *line)
{
    CLEANUP(granting_close) struct granting granting = {.entry.change = AUTHORITY_OPERATOR};
    CLEANUP(key_root_close) struct key_root root = {0};
    RETURN_IF_ERROR(session_open(line, &granting.session));
    RETURN_IF_ERROR(take_whom(line, &granting));
    RETURN_IF_ERROR(take_scope(line, &granting));
    RETURN_IF_ERROR(key_root_open(line, &granting.session.trust, &root));
    key_root_sign(&root, &granting.entry, session_add(&granting.session));
    RETURN_IF_ERROR(session_put(&granting.session));
    print_granted(line, &granting);
    return COMMAND_DONE;
}
