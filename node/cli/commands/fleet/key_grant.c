// `key request`, `key passwd` and `key grant`: add an operator, or change a key's passphrase or permissions.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crdt/scope_match.h"
#include "node/cli/client/change_list.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/client/session.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/commands/fleet/min_version.h"
#include "node/cli/files/safe_path.h"
#include "node/cli/keys/passphrase.h"
#include "node/cli/options/option.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/os/clock.h"
#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

// ---- the request ----

enum { KEY_REQUEST_SIZE = 320 };

// The request that a new operator gives to the holder of the root key. It is one line and contains no
// secrets:
//
//    katydid-request-1 NAME FLEET KEY CHECK
//
// FLEET and KEY are 64 hex digits. CHECK is a truncated hash of the other fields and catches copying errors.
// To detect tampering, the two users compare the key id that `key request` and `key grant` print.
struct key_request {
    char name[NAME_SIZE];
    struct fleet_id fleet;
    struct public_key key;
};

#define WORD "katydid-request-1"

static struct print_text checksum_of(const struct key_request *request)
{
    struct hasher hasher;
    hasher_start(&hasher, WORD);
    hasher_add_text(&hasher, request->name);
    hasher_add(&hasher, request->fleet.hash.b, HASH_SIZE);
    hasher_add(&hasher, request->key.b, PUBLIC_KEY_SIZE);
    struct hash hash = hasher_finish(&hasher);
    return print_hex(&hash, 4);
}

static void key_request_print(const struct key_request *request, char ret_text[KEY_REQUEST_SIZE])
{
    snprintf(ret_text, KEY_REQUEST_SIZE, "%s %s %.64s %.64s %.8s", WORD, request->name,
             print_hex(&request->fleet, HASH_SIZE).text, print_hex(&request->key, PUBLIC_KEY_SIZE).text,
             checksum_of(request).text);
}

// Parses a request line. Returns false if it is malformed or incomplete.
static bool key_request_parse(const char *text, struct key_request *ret_request)
{
    char word[20], name[NAME_SIZE + 1], fleet[2 * HASH_SIZE + 1], key[2 * PUBLIC_KEY_SIZE + 1], check[9];
    struct key_request request = {.name = ""};
    if (sscanf(text, "%19s %64s %64s %64s %8s", word, name, fleet, key, check) != 5 ||
        strcmp(word, WORD) != 0 || !name_is_valid(bytes_of_text(name)) ||
        !hex_decode(fleet, request.fleet.hash.b, HASH_SIZE) ||
        !hex_decode(key, request.key.b, PUBLIC_KEY_SIZE))
        return false;
    memcpy(request.name, name, strlen(name) + 1);
    if (strcmp(check, checksum_of(&request).text) != 0)
        return false;
    *ret_request = request;
    return true;
}

// Saves the new key to --out, or else to the user's key directory, where commands look for it.
static int save_key(const struct command_line *line, const struct keystore_key *key, char **ret_path)
{
    const char *out = command_line_find(line, "out");
    char *passphrase = NULL, *keys = location_keys(line, &key->fleet);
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

static void print_request(const struct keystore_key *key, const char *path)
{
    struct key_request request = {.fleet = key->fleet, .key = key->public_key};
    const struct node_id id = node_id_of(&key->public_key);
    const struct print_text hex = print_hex(&id, sizeof id);
    char text[KEY_REQUEST_SIZE];
    memcpy(request.name, key->name, sizeof request.name);
    key_request_print(&request, text);
    RESULT_SHOW(json_pack("{s:s, s:s, s:s, s:o}", "name", key->name, "id", hex.text, "request", text, "file",
                          document_text(path)),
                print_line("%s", text));
    RESULT_HINT(print_notice(
        "your key %.8s is saved in %s; send the line above, which is not secret, to the holder of "
        "the root key. They run `katydid key grant FILE`, which should show the same key id, %.8s",
        hex.text, path, hex.text));
}

static int find_fleet(const struct command_line *line, struct fleet_id *ret_fleet)
{
    AUTO_FREE char *directory = location_agent(line);
    if (!directory[0])
        return COMMAND_NO_AGENT;
    struct pin pin;
    int status = trust_load_pin(directory, &pin);
    if (status != COMMAND_DONE) {
        print_notice("a key belongs to one fleet: run this command on a node of that fleet, or select a node "
                     "with --url ssh://HOST or --dir");
        return status;
    }
    *ret_fleet = pin.fleet;
    return COMMAND_DONE;
}

int key_request(const struct command_line *line)
{
    const char *name = command_line_argument(line, 1);
    CLEANUP(keystore_wipe) struct keystore_key key = {0};
    AUTO_FREE char *path = NULL;
    if (!key_name_is_allowed(name))
        return print_usage("`%.80s` is not a valid operator name, or is reserved; choose another", name);
    if (command_line_has(line, "ssh-key") && command_line_has(line, "passphrase"))
        return print_usage(
            "--passphrase cannot be combined with --ssh-key; protect that key with `ssh-keygen -p`");
    keystore_generate(KEYSTORE_OPERATOR, name, &key);
    RETURN_IF_ERROR(keystore_use_agent(&key, command_line_find(line, "ssh-key")));
    RETURN_IF_ERROR(find_fleet(line, &key.fleet));
    RETURN_IF_ERROR(save_key(line, &key, &path));
    print_request(&key, path);
    return COMMAND_DONE;
}

// ---- the passphrase ----

int key_passwd(const struct command_line *line)
{
    const char *const named[] = {command_line_argument(line, 1), command_line_find(line, "root"),
                                 command_line_find(line, "operator")};
    const bool is_sealed = !command_line_has(line, "remove");
    AUTO_FREE char *path = NULL;
    for (size_t i = 0; i < COUNT_OF(named); i++) {
        if (named[i] && path)
            return print_usage("too many key files; usage: katydid key passwd [FILE]");
        if (named[i])
            path = base_copy_text(named[i]);
    }
    if (!path) {
        struct fleet_id fleet;
        RETURN_IF_ERROR(find_fleet(line, &fleet));
        AUTO_FREE char *keys = location_keys(line, &fleet);
        path = keystore_path(keys, KEYSTORE_OPERATOR_FILE);
    }
    RETURN_IF_ERROR(keystore_change_passphrase(path, is_sealed));
    RESULT_SHOW(json_pack("{s:o, s:b}", "file", document_text(path), "is_sealed", is_sealed),
                print_line("%s now has %s passphrase", path, is_sealed ? "the new" : "no"));
    if (is_sealed)
        RESULT_HINT(print_notice(
            "copies and backups of the key open as before; if one may be in other hands, revoke the key"));
    return COMMAND_DONE;
}

// ---- grant: selecting the operator ----

struct granting {
    struct session session;
    struct arena arena; // holds the memory of the lists of namespaces, actions and users
    struct authority_entry entry;
    // The operator's current permissions, or NULL for a new operator
    const struct authority_log_grant *before;
    bool is_request;
};

static int read_request(const char *path, struct key_request *ret_request)
{
    char text[KEY_REQUEST_SIZE + 2] = "";
    bool is_stdin = strcmp(path, "-") == 0;
    const int fd = is_stdin ? -1 : safe_path_open_file(path);
    FILE *file = is_stdin ? stdin : fd < 0 ? NULL : fdopen(fd, "r");
    if (!file)
        return print_failure("%s: %s", path, strerror(errno));
    bool is_read = fgets(text, sizeof text, file) && key_request_parse(text, ret_request);
    if (!is_stdin)
        fclose(file);
    return is_read
               ? COMMAND_DONE
               : print_failure("%s: not a complete key request; `katydid key request NAME` prints one", path);
}

// Returns whose key the request carries, or NULL if the key is new or known by the requested name. Public
// keys are no secret, and a request does not prove that its sender has the private key.
static const char *find_other_holder(const struct session *session, const struct key_request *request)
{
    const struct authority_log *log = &session->trust.log;
    const struct node_id id = node_id_of(&request->key);
    const struct authority_log_operator *operator_ = authority_log_find_operator(log, &id);
    if (operator_)
        return strcmp(operator_->name, request->name) != 0 ? operator_->name : NULL;
    if (change_signer_is_root(log, &id))
        return "the fleet's owner (a root key)";
    if (directory_find(&session->directory, &id))
        return "a node";
    if (authority_log_find_revocation(log, &id))
        return "a revoked node or operator";
    for (size_t i = 0; i < log->entry_count; i++) {
        const struct authority_entry *entry = &log->entries[i]->entry;
        if (memcmp(&entry->operator_.key, &request->key, sizeof request->key) == 0 &&
            strcmp(entry->operator_.name, request->name) != 0)
            return "another operator, whose grant is not valid";
    }
    return NULL;
}

static int use_request(struct granting *granting, const char *path)
{
    struct key_request request;
    const struct trust *trust = &granting->session.trust;
    RETURN_IF_ERROR(read_request(path, &request));
    if (!hash_equal(&request.fleet.hash, &trust->log.fleet.hash))
        return print_failure("%s is a request for another fleet", path);
    if (!key_name_is_allowed(request.name))
        return print_failure("the operator name %s is reserved; ask for a request with another name",
                             request.name);
    RETURN_IF_ERROR(nodes_load(&granting->session));
    const char *holder = find_other_holder(&granting->session, &request);
    if (holder)
        return print_failure(
            "the request for %s carries the key of %s; ask for a new one from `katydid key request`",
            request.name, holder);
    const struct authority_log_operator *same = NULL;
    RETURN_IF_ERROR(key_find_operator(trust, request.name, &same));
    if (same && !same->is_revoked && memcmp(&same->key, &request.key, sizeof same->key) != 0)
        return print_failure(
            "operator %s already exists; revoke the old key first, or use another name in the request",
            request.name);
    memcpy(granting->entry.operator_.name, request.name, NAME_SIZE);
    granting->entry.operator_.key = request.key;
    return COMMAND_DONE;
}

// The spelling says what is a file, because another user may have put one into the working directory.
static int select_operator(const struct command_line *line, struct granting *granting)
{
    const char *target = command_line_argument(line, 1);
    const struct authority_log_operator *named = NULL;
    RETURN_IF_ERROR(key_find_operator(&granting->session.trust, target, &named));
    const bool is_file = strcmp(target, "-") == 0 || strchr(target, '/') || name_glob("*.request", target);
    if (named) {
        memcpy(granting->entry.operator_.name, named->name, strlen(named->name) + 1);
        granting->entry.operator_.key = named->key;
    } else if (is_file) {
        granting->is_request = true;
        RETURN_IF_ERROR(use_request(granting, target));
    } else {
        return print_status(COMMAND_NOT_FOUND,
                            "there is no operator named %s; `katydid key list` shows them. For a request in "
                            "a file, write ./%s",
                            target, target);
    }
    const struct node_id id = node_id_of(&granting->entry.operator_.key);
    const struct authority_log_operator *existing =
        authority_log_find_operator(&granting->session.trust.log, &id);
    if (existing && existing->is_revoked)
        return print_failure("the key of %s was permanently revoked; create a new one with `katydid key "
                             "request %s` on their machine",
                             existing->name, existing->name);
    if (existing && trust_lacks_grant(&granting->session.trust, existing)) {
        print_notice("warning: the agent lacks the last change of %s's grant that you signed, so what you "
                     "leave out is "
                     "taken from an older one; see `katydid key list`",
                     existing->name);
        if (!gate_ask("sign on top of the older grant?"))
            return print_failure(
                "nothing was signed; use a node that has that grant, or confirm at a terminal "
                "if it is lost");
    }
    granting->before = existing ? &existing->grants[existing->grant_count - 1] : NULL;
    return COMMAND_DONE;
}

// ---- grant: scope and expiry ----

struct words {
    const char *const *items;
    size_t count;
};

// Reads the values of a repeatable option into `words`. If the option is absent, keeps the existing values or
// defaults to "*".
static int read_words(const struct command_line *line, const char *option, struct arena *arena,
                      struct words *words)
{
    static const char *const ALL[] = {"*"};
    size_t count = 0;
    while (command_line_find_nth(line, option, count))
        count++;
    if (count > LIMIT_SCOPE_COUNT_MAX)
        return print_usage("--%s may be given at most %d times", option, LIMIT_SCOPE_COUNT_MAX);
    if (!count && !words->items)
        *words = (struct words){ALL, 1};
    if (!count)
        return COMMAND_DONE;
    arena->ceiling = SIZE_MAX;
    const char **items = arena_alloc(arena, count, sizeof *items);
    for (size_t i = 0; i < count; i++) {
        items[i] = command_line_find_nth(line, option, i);
        if (strcmp(items[i], "*") != 0 && !name_is_valid(bytes_of_text(items[i])))
            return print_usage("--%s `%.80s` is not a valid name", option, items[i]);
    }
    *words = (struct words){items, count};
    return COMMAND_DONE;
}

static int check_actions(const struct words *actions)
{
    for (size_t i = 0; i < actions->count; i++)
        if (!name_is_listed(actions->items[i], "*,define,pause,trigger,invite"))
            return print_usage("--action `%.80s`: expected define, pause, trigger or invite",
                               actions->items[i]);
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

static int read_queue_limits(const struct command_line *line, struct scope *scope)
{
    const char *slots = command_line_find(line, "slots"), *text = command_line_find(line, "max-priority");
    uint32_t priority = 0;
    if (text && strcmp(text, "0") != 0 && !command_line_parse_count(text, 100, &priority))
        return print_usage("--max-priority %.40s: expected a number from 0 to 100", text);
    if (text)
        scope->max_priority = priority < 100 ? priority + 1 : 0;
    if (!slots || strcmp(slots, "all") != 0)
        return option_count(line, "slots", LIMIT_RUNNING_COUNT_MAX, &scope->slots);
    scope->slots = 0;
    return COMMAND_DONE;
}

// Changes the limits that --resource names, and keeps the others. `all` removes them.
static int read_resources(const struct command_line *line, struct arena *arena, struct resources *limits)
{
    arena->ceiling = SIZE_MAX;
    struct resources_item *items = arena_alloc(arena, RESOURCES_COUNT_MAX, sizeof *items), item;
    for (size_t i = 0; i < limits->count; i++)
        items[i] = limits->items[i];
    limits->items = items;
    const char *text;
    for (size_t i = 0; (text = command_line_find_nth(line, "resource", i)); i++) {
        if (strcmp(text, "all") == 0) {
            limits->count = 0;
            continue;
        }
        const char *why = resources_parse_pair(text, &item);
        if (why || strcmp(item.name, RESOURCES_SLOTS) == 0)
            return print_usage("--resource %.40s: %s", text, why ? why : "use --slots");
        size_t at = 0;
        while (at < limits->count && strcmp(items[at].name, item.name) != 0)
            at++;
        if (at == RESOURCES_COUNT_MAX)
            return print_usage("a key can have limits on at most %d resources", RESOURCES_COUNT_MAX);
        items[at] = item;
        limits->count += at == limits->count;
    }
    return COMMAND_DONE;
}

// Keeps a grant from allowing more than its options suggest. --label and --user limit only the key's own
// commands, and `invite` concerns nodes, which belong to no namespace.
static int apply_limit_rules(const struct command_line *line, struct scope *scope)
{
    static const char *const JOB_ACTIONS[] = {SCOPE_DEFINE, SCOPE_PAUSE, SCOPE_TRIGGER};
    const bool has_label = command_line_has(line, "label"),
               has_namespace = command_line_has(line, "namespace");
    const bool has_user = command_line_has(line, "user") && !scope_has_user(scope, "*");
    if ((has_label || has_user) && !has_namespace && scope_has_namespace(scope, "*"))
        return print_usage("--%s needs --namespace: a key can change, pause and delete every job in its "
                           "namespaces, whatever its nodes and user; add --namespace NAME, or --namespace "
                           "'*' to allow that for all jobs",
                           has_label ? "label" : "user");
    const bool has_limit = has_label || has_user || has_namespace || command_line_has(line, "slots") ||
                           command_line_has(line, "max-priority") || command_line_has(line, "resource");
    if (has_limit && scope_limits_jobs(scope) && !command_line_has(line, "action") &&
        scope_has_action(scope, "*")) {
        scope->actions = JOB_ACTIONS;
        scope->action_count = COUNT_OF(JOB_ACTIONS);
    }
    return COMMAND_DONE;
}

static int read_scope(const struct command_line *line, struct granting *granting)
{
    struct scope *scope = &granting->entry.operator_.scope;
    if (granting->before) {
        *scope = granting->before->scope;
        granting->entry.operator_.not_after_ms = granting->before->not_after_ms;
        granting->entry.operator_.granted_ms = granting->before->granted_ms;
    }
    if (command_line_has(line, "expires") || !granting->entry.operator_.not_after_ms)
        granting->entry.operator_.granted_ms = clock_wall_ms();
    struct words namespaces = {scope->namespaces, scope->namespace_count},
                 actions = {scope->actions, scope->action_count}, users = {scope->users, scope->user_count};
    RETURN_IF_ERROR(read_words(line, "namespace", &granting->arena, &namespaces));
    RETURN_IF_ERROR(read_words(line, "action", &granting->arena, &actions));
    RETURN_IF_ERROR(check_actions(&actions));
    RETURN_IF_ERROR(read_words(line, "user", &granting->arena, &users));
    *scope = (struct scope){namespaces.items,    namespaces.count, scope->labels,   actions.items,
                            actions.count,       users.items,      users.count,     scope->slots,
                            scope->max_priority, scope->triggers,  scope->resources};
    RETURN_IF_ERROR(option_labels(line, &granting->arena, &scope->labels));
    RETURN_IF_ERROR(read_queue_limits(line, scope));
    RETURN_IF_ERROR(read_resources(line, &granting->arena, &scope->resources));
    RETURN_IF_ERROR(apply_limit_rules(line, scope));
    RETURN_IF_ERROR(option_count(line, "triggers", INT32_MAX, &scope->triggers));
    if (command_line_has(line, "triggers") && !scope_limits_jobs(scope))
        return print_usage("--triggers applies only to a key whose jobs have limits; add --namespace NAME");
    return read_expires(line, &granting->entry.operator_.not_after_ms);
}

// ---- grant: signing and output ----

static void print_granted(const struct granting *granting, struct print_text hex)
{
    const char *name = granting->entry.operator_.name;
    int64_t end_ms = granting->entry.operator_.not_after_ms;
    if (granting->before)
        print_line("changed the permissions of operator %s (%.8s)", name, hex.text);
    else
        print_line("operator %s (%.8s) may sign now; nothing has to be sent back. Ask them for the id that "
                   "`key request` showed: it must be %.8s",
                   name, hex.text, hex.text);
    AUTO_FREE char *scope = key_describe_scope(&granting->entry.operator_.scope);
    print_line("%s may %s", name, scope);
    if (end_ms)
        print_line("the key expires %s; jobs signed only by %s will then stop running, unless another "
                   "operator adopts them with `katydid key revoke %s --adopt`",
                   print_relative(end_ms, clock_wall_ms()).text, name, name);
}

// Returns true if the grant gives an existing operator another scope, and not just another expiry.
static bool changes_scope(const struct granting *granting)
{
    if (!granting->before)
        return false;
    CLEANUP(buffer_deinit) struct buffer before = {0}, after = {0};
    struct authority_entry entry = granting->entry;
    authority_entry_encode(&entry, &after);
    entry.operator_.scope = granting->before->scope;
    authority_entry_encode(&entry, &before);
    return !bytes_equal(buffer_view(&before), buffer_view(&after));
}

// A request may be granted twice, but changes no operator: its sender has chosen whom it names.
static int check_repeated(const struct granting *granting)
{
    const char *name = granting->entry.operator_.name;
    if (!granting->is_request || !granting->before)
        return COMMAND_DONE;
    if (changes_scope(granting) || granting->entry.operator_.not_after_ms != granting->before->not_after_ms)
        return print_failure("the request names %s, who is an operator already; to change that operator's "
                             "permissions, use `katydid key grant %s`",
                             name, name);
    return COMMAND_DONE;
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
    RETURN_IF_ERROR(select_operator(line, &granting));
    RETURN_IF_ERROR(read_scope(line, &granting));
    RETURN_IF_ERROR(check_repeated(&granting));
    // An older node would reject the entry, and so miss all later ones.
    if (command_line_has(line, "triggers") ||
        (command_line_has(line, "resource") && granting.entry.operator_.scope.resources.count))
        RETURN_IF_ERROR(min_version_check_nodes(&granting.session, "1.2.0"));
    RETURN_IF_ERROR(key_root_open(line, &granting.session.trust, command_line_has(line, "force"), &root));
    const struct node_id id = node_id_of(&granting.entry.operator_.key);
    const bool may_void = changes_scope(&granting);
    if (may_void)
        RETURN_IF_ERROR(key_sign_kept(&granting.session, &root, &granting.entry.operator_.key));
    key_root_sign(&root, &granting.entry, session_add(&granting.session));
    RETURN_IF_ERROR(session_put(&granting.session));
    if (may_void)
        (void)key_replace_crafted(line, &granting.session, &id);
    const struct print_text hex = print_hex(&id, sizeof id);
    RESULT_SHOW(json_pack("{s:s, s:s, s:o, s:o}", "name", granting.entry.operator_.name, "id", hex.text,
                          "number", document_number(granting.entry.number), "expires",
                          document_time(granting.entry.operator_.not_after_ms)),
                print_granted(&granting, hex));
    return COMMAND_DONE;
}
