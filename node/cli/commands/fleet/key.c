#include "node/cli/commands/fleet/key.h"

#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "crdt/permission_check.h"
#include "crdt/root_keys.h"
#include "crdt/scope_match.h"
#include "node/cli/client/change_list.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/client/session.h"
#include "node/cli/client/sign_gate.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/cli/output/table_grid.h"
#include "node/os/clock.h"
#include "proto/base/name_validation.h"

static void add_list(struct buffer *out, const char *title, const char *const *words, size_t count)
{
    buffer_add_text(out, title);
    for (size_t i = 0; i < count; i++)
        buffer_add_format(out, "%s %s", i == 0 ? "" : i + 1 < count ? "," : " or", words[i]);
    if (!count)
        buffer_add_text(out, " (none)");
}

static void add_labels(struct buffer *out, const struct labels *labels)
{
    for (size_t i = 0; i < labels->count; i++)
        buffer_add_format(out, " %s %s=%s", i ? "and" : "with", labels->items[i].key, labels->items[i].value);
}

// Describes what the key may do to jobs, or adds nothing if it has no action for jobs.
static void describe_jobs(const struct scope *scope, struct buffer *out)
{
    static const struct {
        const char *action, *verb;
    } VERBS[] = {{SCOPE_DEFINE, "define"},
                 {SCOPE_DEFINE, "delete"},
                 {SCOPE_PAUSE, "pause"},
                 {SCOPE_TRIGGER, "run"},
                 {SCOPE_TRIGGER, "cancel"}};
    const char *verbs[COUNT_OF(VERBS)];
    size_t count = 0;
    for (size_t i = 0; i < COUNT_OF(VERBS); i++)
        if (scope_has_action(scope, VERBS[i].action))
            verbs[count++] = VERBS[i].verb;
    if (!count)
        return;
    add_list(out, "", verbs, count);
    if (scope_has_namespace(scope, "*"))
        buffer_add_text(out, " any job");
    else
        add_list(out, " any job in namespace", scope->namespaces, scope->namespace_count);
    if (scope_has_action(scope, SCOPE_DEFINE) || scope_has_action(scope, SCOPE_TRIGGER)) {
        buffer_add_text(out,
                        scope->labels.count ? "; start commands on nodes" : "; start commands on any node");
        add_labels(out, &scope->labels);
    }
    if (!scope_has_action(scope, SCOPE_DEFINE))
        return;
    if (scope_has_user(scope, "*"))
        buffer_add_text(out, "; define them for any user, including root");
    else
        add_list(out, "; define them for user", scope->users, scope->user_count);
    if (scope->slots)
        buffer_add_format(out, "; use %u slot%s per node", scope->slots, scope->slots == 1 ? "" : "s");
    for (size_t i = 0; i < scope->resources.count; i++) {
        char amount[RESOURCES_TEXT_SIZE];
        resources_print(&scope->resources.items[i], true, amount);
        buffer_add_format(out, "; use %s=%s per node", scope->resources.items[i].name, amount);
    }
    if (scope->max_priority)
        buffer_add_format(out, "; use priorities up to %u", scope->max_priority - 1);
    if (scope->triggers && scope_limits_jobs(scope))
        buffer_add_format(out, "; have %s", print_count(scope->triggers, "trigger").text);
}

char *key_describe_scope(const struct scope *scope)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    const bool may_invite = scope_has_action(scope, SCOPE_INVITE);
    if (!scope_limits_jobs(scope) && scope_has_action(scope, "*"))
        return base_copy_text("do everything with jobs and nodes");
    describe_jobs(scope, &text);
    if (may_invite) {
        buffer_add_format(&text, "%s %s nodes", text.size ? ";" : "",
                          scope_is_unrestricted(scope) ? "invite and manage" : "invite");
        add_labels(&text, &scope->labels);
    }
    if (!text.size)
        return base_copy_text("do nothing");
    buffer_add_u8(&text, 0);
    return base_copy_text((const char *)text.data + 1); // without the leading space
}

enum key_state { KEY_VALID, KEY_REVOKED, KEY_POSTDATED, KEY_EXPIRED };
static const char *const STATE_NAMES[] = {"valid", "revoked", "postdated", "ended"};

static enum key_state state_of(const struct authority_log_operator *operator_)
{
    const struct authority_log_grant *grant = &operator_->grants[operator_->grant_count - 1];
    if (operator_->is_revoked)
        return KEY_REVOKED;
    if (permission_term_is_postdated(grant->granted_ms, grant->not_after_ms, clock_wall_ms()))
        return KEY_POSTDATED;
    return grant->not_after_ms && grant->not_after_ms < clock_wall_ms() ? KEY_EXPIRED : KEY_VALID;
}

static json_t *operator_document(const struct authority_log_operator *operator_)
{
    const struct authority_log_grant *grant = &operator_->grants[operator_->grant_count - 1];
    json_t *object = json_object();
    json_object_set_new(object, "name", document_text(operator_->name));
    json_object_set_new(object, "id", document_hex(&operator_->id, sizeof operator_->id));
    json_object_set_new(object, "key", document_hex(&operator_->key, sizeof operator_->key));
    json_object_set_new(object, "number", document_number(grant->number));
    json_object_set_new(object, "namespaces",
                        document_texts(grant->scope.namespaces, grant->scope.namespace_count));
    json_object_set_new(object, "actions", document_texts(grant->scope.actions, grant->scope.action_count));
    json_object_set_new(object, "users", document_texts(grant->scope.users, grant->scope.user_count));
    json_object_set_new(object, "labels", document_labels(&grant->scope.labels));
    json_object_set_new(object, "slots",
                        grant->scope.slots ? document_number(grant->scope.slots) : json_null());
    json_object_set_new(object, "resources", document_resources(&grant->scope.resources));
    json_object_set_new(object, "max_priority",
                        grant->scope.max_priority ? document_number(grant->scope.max_priority - 1)
                                                  : json_null());
    const uint32_t triggers = scope_trigger_limit(&grant->scope);
    json_object_set_new(object, "triggers", triggers ? document_number(triggers) : json_null());
    json_object_set_new(object, "expires", document_time(grant->not_after_ms));
    json_object_set_new(object, "state", json_string(STATE_NAMES[state_of(operator_)]));
    return object;
}

static void add_operator(struct grid *grid, const struct zone_file *zone,
                         const struct authority_log_operator *operator_)
{
    const struct authority_log_grant *grant = &operator_->grants[operator_->grant_count - 1];
    AUTO_FREE char *scope = key_describe_scope(&grant->scope);
    grid_add(grid, operator_->name);
    grid_add(grid, print_hex(&operator_->id, 4).text);
    enum key_state state = state_of(operator_);
    grid_add_colour(grid, STATE_NAMES[state], state == KEY_VALID ? TERMINAL_GREEN : TERMINAL_RED);
    grid_add(grid, local_time_short(zone->zone, grant->not_after_ms, clock_wall_ms()).text);
    grid_add(grid, state == KEY_VALID ? scope : "do nothing");
}

static int list(const struct command_line *line)
{
    static const char *const HEADINGS[] = {"OPERATOR", "ID", "STATE", "UNTIL", "MAY"};
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(grid_deinit) struct grid grid = {0};
    const struct zone_file zone = zone_file_local();
    json_auto_t *documents = json_array();
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    RETURN_IF_ERROR(session_open(line, &session));
    for (size_t i = 0; i < session.trust.log.operator_count; i++)
        RESULT_ADD(documents, operator_document(&session.trust.log.operators[i]),
                   add_operator(&grid, &zone, &session.trust.log.operators[i]));
    RESULT_SHOW(json_incref(documents), grid_print(&grid, stdout));
    return COMMAND_DONE;
}

static bool is_like_id(const char *name) // as `key list` shows it
{
    return strlen(name) >= 8 && !name[strspn(name, "0123456789abcdef")];
}

bool key_name_is_allowed(const char *name)
{
    return name_is_valid(bytes_of_text(name)) && !is_like_id(name) && !name_glob("*.request", name) &&
           !name_is_listed(name, KEY_ROOT_NAME ",recovery-key");
}

int key_find_operator(const struct trust *trust, const char *text, const struct authority_log_operator **ret)
{
    const struct authority_log_operator *named = NULL, *by_id = NULL;
    size_t id_count = 0, valid_count = 0;
    for (size_t i = 0; i < trust->log.operator_count; i++) {
        const struct authority_log_operator *operator_ = &trust->log.operators[i];
        const bool is_named = strcmp(operator_->name, text) == 0;
        valid_count += is_named && !operator_->is_revoked;
        if (is_named && (!named || named->is_revoked))
            named = operator_;
        if (change_signer_has_prefix(&operator_->id, text)) {
            by_id = operator_;
            id_count++;
        }
    }
    if (id_count && is_like_id(text)) // the thief of a root key can give a key another's id as its name
        named = NULL;
    if (named && valid_count > 1)
        return print_failure("several keys are called %s, which a thief of the root key can cause; see "
                             "`katydid key log`, and give an id",
                             text);
    if (!named && id_count > 1)
        return print_failure("the ids of several keys begin with %s; give the operator's name, or the whole "
                             "id from `katydid key list --json`",
                             text);
    *ret = named ? named : by_id;
    return COMMAND_DONE;
}

static int check_root(const struct trust *trust, const char *path, const struct keystore_key *key)
{
    if (key->role != KEYSTORE_ROOT)
        return print_failure("%s is an operator key; this command needs a root key", path);
    if (!hash_equal(&key->fleet.hash, &trust->log.fleet.hash))
        return print_failure("%s belongs to a different fleet than this agent", path);
    if (!root_keys_may_sign(&trust->log, &key->public_key))
        return print_failure("the root key %s was revoked or replaced; pass the current one with --root FILE",
                             path);
    return COMMAND_DONE;
}

int key_root_open(const struct command_line *line, const struct trust *trust, bool may_fork,
                  struct key_root *ret_root)
{
    const char *chosen = command_line_find(line, "root");
    AUTO_FREE char *path = chosen ? base_copy_text(chosen) : keystore_path(trust->keys, KEYSTORE_ROOT_FILE);
    if (!chosen && access(path, F_OK))
        return print_failure(
            "no root key in %s: run this command on the machine that has the key, or pass --root FILE",
            trust->keys);
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    if (trust_lacks_rotation(trust)) {
        print_notice(
            "warning: the agent lacks your last `key rotate`; a host that has kept it can still undo "
            "all that the root key signs from now on");
        if (!command_line_has(line, "force") && !gate_ask("sign anyway?"))
            return print_failure("nothing was signed; repeat `katydid key rotate` first. To revoke a key "
                                 "before that, add --force");
    } else if (trust_lacks_rival(trust)) {
        print_notice("warning: the agent lacks an earlier change of yours; a host that has kept it can still "
                     "undo all later grants and settings, until you run `katydid key rotate root`");
        if (!may_fork && !gate_ask("sign anyway?"))
            return print_failure("nothing was signed; rotate first, or confirm at a terminal");
    } else if (seen_get(trust->seen, seen_key_of_successor(&head.id.hash))) {
        print_notice("warning: the agent lacks the last change that you signed with the root key");
        if (!may_fork && !gate_ask("sign without it? That undoes it, unless it is a revocation."))
            return print_failure("nothing was signed; use a node that has that change, or confirm at a "
                                 "terminal if it is lost");
    }
    return key_root_load(path, trust, ret_root);
}

void key_root_follow_head(struct key_root *root, const struct trust *trust)
{
    const struct authority_log_head head = authority_log_get_head(&trust->log);
    root->number = head.number;
    root->previous = head.id.hash;
    root->superseded_count = root_keys_in_force(&trust->log)
                                 ? (uint32_t)seen_get(trust->seen, seen_key_of_successor(&head.id.hash))
                                 : 0;
}

int key_root_load(const char *path, const struct trust *trust, struct key_root *ret_root)
{
    *ret_root = (struct key_root){0};
    key_root_follow_head(ret_root, trust);
    RETURN_IF_ERROR(keystore_check_owner(trust->keys));
    int status = keystore_load(path, &ret_root->key);
    if (status == COMMAND_DONE)
        status = check_root(trust, path, &ret_root->key);
    if (status != COMMAND_DONE)
        key_root_close(ret_root);
    return status;
}

void key_root_close(struct key_root *root)
{
    sodium_memzero(root, sizeof *root);
}

void key_root_sign(struct key_root *root, struct authority_entry *entry, struct buffer *out)
{
    struct envelope_signer signer = keystore_signer(&root->key);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    entry->number = ++root->number;
    entry->previous = root->previous;
    entry->superseded_count = root->superseded_count;
    root->superseded_count = 0;
    authority_entry_encode(entry, &body);
    root->previous = envelope_sign(&signer, ENVELOPE_AUTHORITY, buffer_view(&body), out).hash;
    sodium_memzero(&signer, sizeof signer);
}

int key_put_setting(const struct command_line *line, const char *key, const char *value)
{
    struct authority_entry entry = {.change = AUTHORITY_SETTING, .setting.value = value};
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(key_root_close) struct key_root root = {0};
    snprintf(entry.setting.key, NAME_SIZE, "%s", key);
    RETURN_IF_ERROR(session_open(line, &session));
    RETURN_IF_ERROR(key_root_open(line, &session.trust, false, &root));
    key_root_sign(&root, &entry, session_add(&session));
    return session_put(&session);
}

int commands_key(const struct command_line *line)
{
    static const struct {
        const char *name, *argument; // the argument is optional if it is in brackets
        int (*run)(const struct command_line *line);
    } KINDS[] = {{"list", "", list},
                 {"request", " NAME", key_request},
                 {"grant", " FILE|NAME", key_grant},
                 {"revoke", " NAME", key_revoke},
                 {"passwd", " [FILE]", key_passwd},
                 {"log", "", key_log},
                 {"rotate", " root|recovery", key_rotate}};
    const char *what = command_line_argument(line, 0);
    const bool has_argument = command_line_argument(line, 1) != NULL;
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        if (strcmp(what, KINDS[i].name) != 0)
            continue;
        if (has_argument != (KINDS[i].argument[0] != '\0') && !strchr(KINDS[i].argument, '['))
            return print_usage("%s; usage: katydid key %s%s",
                               has_argument ? "too many arguments" : "missing argument", what,
                               KINDS[i].argument);
        return KINDS[i].run(line);
    }
    return print_usage(
        "`key %.40s` is unknown; expected key list, request, grant, revoke, passwd, log or rotate", what);
}
