// the `hook` command: adds, changes, lists and removes webhooks. Each change signs the next version of the
// job.
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/directory_node.h"
#include "crdt/scope_match.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/commands.h"
#include "node/cli/options/option.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"
#include "node/cli/output/table_grid.h"
#include "node/cli/validate/job_webhook.h"
#include "node/cli/validate/resource_demand.h"
#include "node/io/http/http_auth.h"
#include "node/io/http/webhook_request.h"
#include "node/os/clock.h"
#include "proto/base/text.h"
#include "proto/base/time_units.h"
#include "proto/record/transient_job.h"

enum { PORT_DEFAULT = 5281, CONFIRM_MS = 20000, POLL_MS = 100 };

enum action { ADD, SET, ROTATE, REMOVE, LIST };
static const char *const ACTIONS[] = {"add", "set", "rotate", "rm", "list"};

// Returns the items of a list, which may be NULL, as a JSON array.
static json_t *split_list(const char *list, const char *separator)
{
    json_t *items = json_array();
    AUTO_FREE char *copy = list ? base_copy_text(list) : NULL;
    for (char *rest = copy; rest;)
        json_array_append_new(items, document_text(strsep(&rest, separator)));
    return items;
}

// ---- what the gateways have logged ----

struct activity {
    json_t *states;  // by gateway: the packed reason for the latest state of its port
    json_t *refused; // by HTTP status: the number of requests
    uint64_t filtered_count;
};

static void activity_deinit(struct activity *activity)
{
    json_decref(activity->states);
    json_decref(activity->refused);
}

static void add_entry(struct activity *activity, const struct control_log_entry *entry)
{
    const enum reason_code code = reason_code(entry->what);
    if (code == REASON_WEBHOOK_LISTENING || code == REASON_WEBHOOK_NO_LISTENER ||
        code == REASON_WEBHOOK_GATEWAY_DENIED || code == REASON_WEBHOOK_POLICY_DENIED ||
        code == REASON_WEBHOOK_NO_SECRET)
        json_object_set_new(activity->states, entry->node, document_text(entry->what));
    if (code == REASON_WEBHOOK_FILTERED)
        activity->filtered_count += (uint64_t)reason_number(entry->what, "count");
    if (code != REASON_WEBHOOK_REFUSED)
        return;
    const struct print_text status = print_format("%d", (int)reason_number(entry->what, "status"));
    const uint64_t before = (uint64_t)json_integer_value(json_object_get(activity->refused, status.text));
    json_object_set_new(activity->refused, status.text,
                        document_number(before + (uint64_t)reason_number(entry->what, "count")));
}

// Reads the job's event log after `stamp`. `client->end` then names the nodes that did not answer.
static struct activity fetch_activity(struct client *client, const char *job, uint64_t stamp)
{
    struct activity activity = {json_object(), json_object(), 0};
    struct control_request request = {.kind = CONTROL_EVENT_LOG, .job = job};
    struct control_reply reply;
    for (int64_t next_ms = stamp_wall_ms(stamp); next_ms > request.since_ms; next_ms = client->end.next_ms) {
        request.since_ms = next_ms;
        client_send(client, &request);
        while (client_next(client, CONTROL_REPLY_EVENT_LOG, &reply))
            if (reply.is.log_entry.stamp > stamp && strcmp(reply.is.log_entry.job, job) == 0)
                add_entry(&activity, &reply.is.log_entry);
    }
    return activity;
}

// Waits until a gateway serves this version of the job, so that its URL works when the command ends.
static int confirm_gateway(struct session *session, const struct definition *definition, const char *gateway,
                           uint64_t deadline_ms)
{
    for (int pause_ms = POLL_MS;; pause_ms += POLL_MS) {
        CLEANUP(activity_deinit)
        struct activity activity = fetch_activity(&session->client, session->view.job, definition->stamp);
        const char *state = json_string_value(json_object_get(activity.states, gateway));
        if (state && reason_code(state) != REASON_WEBHOOK_LISTENING)
            return print_status(COMMAND_PARTIAL, "the webhook is saved, but %s", reason_text(state).text);
        if (state && reason_number(state, "version") >= (int64_t)definition->version)
            return COMMAND_DONE;
        if (clock_now_ms() >= deadline_ms)
            return print_status(COMMAND_PARTIAL,
                                "the webhook is saved, but gateway %s has not confirmed it; it takes effect "
                                "there once that node is online",
                                gateway);
        poll(NULL, 0, pause_ms);
    }
}

// ---- list ----

static int collect_webhook(void *list, const struct job_view *view)
{
    const struct definition_webhook *webhook = &view->signed_.definition.webhook;
    const char *data = webhook->drops_body ? "none" : webhook->fields ? "fields" : "body";
    if (!webhook->gateways)
        return COMMAND_DONE;
    json_t *item = json_pack("{s:s, s:o, s:i, s:s, s:s}", "job", name_short_job(view->job), "gateways",
                             split_list(webhook->gateways, ","), "port", (int)webhook->port, "listen",
                             webhook->is_loopback ? "loopback" : "network", "data", data);
    json_object_set_new(item, "fields", split_list(webhook->fields, ","));
    json_object_set_new(item, "secret", document_text_or_null(webhook->secret));
    json_object_set_new(item, "filters", split_list(webhook->filters, "\n"));
    json_object_set_new(item, "id", split_list(webhook->id, ","));
    json_object_set_new(item, "allow_get", json_boolean(webhook->allows_get));
    json_array_append_new(list, item);
    return COMMAND_DONE;
}

static void add_list_cell(struct grid *grid, const json_t *list, const char *if_empty)
{
    AUTO_FREE char *text = result_join(list, SIZE_MAX);
    grid_add(grid, json_array_size(list) ? text : if_empty);
}

static void add_row(struct grid *grid, const json_t *item, json_t *refused)
{
    json_auto_t *counts = json_array();
    for (void *at = json_object_iter(refused); at; at = json_object_iter_next(refused, at))
        json_array_append_new(counts,
                              json_sprintf("%lld x HTTP %s", json_integer_value(json_object_iter_value(at)),
                                           json_object_iter_key(at)));
    grid_add(grid, result_text(item, "job"));
    add_list_cell(grid, json_object_get(item, "gateways"), "");
    grid_add_format(grid, "%s:%lld", result_text(item, "listen"),
                    json_integer_value(json_object_get(item, "port")));
    add_list_cell(grid, json_object_get(item, "fields"), result_text(item, "data"));
    grid_add(grid, result_text(item, "secret") ? result_text(item, "secret") : "none");
    add_list_cell(grid, json_object_get(item, "filters"), "none");
    const json_int_t filtered_count = json_integer_value(json_object_get(item, "filtered"));
    if (filtered_count)
        json_array_append_new(counts, json_sprintf("%lld filtered", filtered_count));
    add_list_cell(grid, counts, "none");
}

// Fails if the last query for the event log did not reach all gateways of the listed webhook.
static int check_complete(struct client *client, const json_t *item)
{
    const json_t *gateways = json_object_get(item, "gateways");
    for (size_t i = 0; i < client->end.unreachable_count; i++)
        for (size_t k = 0; k < json_array_size(gateways); k++)
            if (strcmp(client->end.unreachable[i], json_string_value(json_array_get(gateways, k))) == 0)
                return print_status(COMMAND_PARTIAL,
                                    "gateway %s could not be reached; the counts of %s may be incomplete",
                                    client->end.unreachable[i], result_text(item, "job"));
    return client->end.unreachable_count ? COMMAND_DONE : client_end(client);
}

static int list(const struct command_line *line)
{
    static const char *const HEADINGS[] = {"JOB",    "GATEWAYS", "LISTEN",        "~DATA",
                                           "SECRET", "~FILTER",  "REFUSED IN 24H"};
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(grid_deinit) struct grid grid = {0};
    json_auto_t *items = json_array();
    int status = COMMAND_DONE;
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    RETURN_IF_ERROR(session_open(line, &session));
    RETURN_IF_ERROR(job_view_each(&session.client, &session.trust, collect_webhook, items));
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        char job[NAME_JOB_SIZE];
        RETURN_IF_ERROR(job_view_name(result_text(item, "job"), job));
        CLEANUP(activity_deinit)
        struct activity activity =
            fetch_activity(&session.client, job, stamp_of_wall_ms(clock_wall_ms() - DAY_MS));
        json_object_set(item, "refused", activity.refused);
        json_object_set_new(item, "filtered", document_number(activity.filtered_count));
        add_row(&grid, item, activity.refused);
        if (check_complete(&session.client, item) != COMMAND_DONE)
            status = COMMAND_PARTIAL;
    }
    RESULT_SHOW(json_pack("{s:O, s:b}", "items", items, "complete", status == COMMAND_DONE),
                grid_print_or(&grid, "no webhooks; create one with `katydid hook add JOB`"));
    return status;
}

// ---- options ----

static int append_item(struct arena *arena, const char *option, const char *item, const char **list)
{
    const char *separator = strcmp(option, "filter") == 0 ? "\n" : ",";
    if (!*list || *separator != ',' || !name_is_listed(item, *list))
        *list = arena_text_format(arena, "%s%s%s", *list ? *list : "", *list ? separator : "", item);
    return name_is_text(bytes_of_text(*list), LIMIT_TEXT_SIZE_MAX)
               ? COMMAND_DONE
               : print_usage("--%s: the values must be UTF-8 text of at most %d bytes together", option,
                             LIMIT_TEXT_SIZE_MAX);
}

// Lists the gateways of `before` that `webhook` lacks as former ones, and forgets those whose deliveries have
// expired. A gateway that is cut off gets a day to learn of the change.
static int retire_gateways(const struct definition_webhook *before, struct arena *arena,
                           struct definition_webhook *webhook)
{
    json_auto_t *names = split_list(before->gateways, ",");
    json_auto_t *former = split_list(before->gateways ? before->former_gateways : NULL, ",");
    webhook->former_gateways = NULL;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (!name_is_listed(name, webhook->gateways))
            json_array_append_new(former, json_sprintf("%s@%lld", name, (long long)clock_wall_ms() + DAY_MS));
    }
    for (size_t i = 0; i < json_array_size(former); i++) {
        const char *entry = json_string_value(json_array_get(former, i)), *mark = strchr(entry, '@');
        if (mark && strtoll(mark + 1, NULL, 10) > clock_wall_ms() - LIMIT_EVENT_MS_MAX &&
            !name_is_listed(arena_text(arena, bytes_of(entry, (size_t)(mark - entry))), webhook->gateways))
            RETURN_IF_ERROR(append_item(arena, "gateway, with those of the last month", entry,
                                        &webhook->former_gateways));
    }
    return COMMAND_DONE;
}

// A webhook names its gateways, so another node would get the token and the requests.
static int check_holder(const struct directory_node *node)
{
    if (directory_node_holds_name(node))
        return COMMAND_DONE;
    return print_failure("that node no longer holds the name %s, so it cannot be a gateway; see `katydid "
                         "members`, and expel the other node or choose another --gateway",
                         node->name);
}

static int read_gateways(const struct command_line *line, struct session *session, struct arena *arena,
                         struct definition_webhook *webhook)
{
    const char *typed;
    RETURN_IF_ERROR(nodes_load(session));
    const struct directory_node *node = directory_find(&session->directory, &session->trust.node);
    if (command_line_has(line, "gateway")) {
        webhook->gateways = NULL;
    } else if (!webhook->gateways && node &&
               !session->client.is_elsewhere) { // a host can claim to be any node
        RETURN_IF_ERROR(check_holder(node));
        webhook->gateways = node->name;
    }
    for (size_t i = 0; (typed = command_line_find_nth(line, "gateway", i)); i++) {
        RETURN_IF_ERROR(nodes_find(session, typed, &node));
        RETURN_IF_ERROR(check_holder(node));
        RETURN_IF_ERROR(append_item(arena, "gateway", node->name, &webhook->gateways));
    }
    return webhook->gateways ? COMMAND_DONE : print_usage("choose a node with --gateway");
}

// Refuses a pattern that could use up a request's budget by itself. The text after a `*` may be compared at
// each byte of the body.
static int check_patterns(const char *patterns)
{
    enum { TEXT_SIZE_MAX = WEBHOOK_STEP_COUNT_MAX / LIMIT_PAYLOAD_SIZE_MAX };
    for (const char *star = patterns; (star = strchr(star, '*')); star++)
        if (strcspn(star + 1, "*|") > TEXT_SIZE_MAX)
            return print_usage(
                "--filter `%.60s`: more than %d bytes after a * take too long to match; shorten the pattern",
                star, TEXT_SIZE_MAX);
    return COMMAND_DONE;
}

// Replaces `list` with the values of --field, --id or --filter, if there are any.
static int read_paths(const struct command_line *line, const char *option, struct arena *arena,
                      const char **list)
{
    const bool is_filter = strcmp(option, "filter") == 0;
    const char *typed;
    if (command_line_has(line, option))
        *list = NULL;
    for (size_t i = 0; (typed = command_line_find_nth(line, option, i)); i++) {
        const size_t size = strcspn(typed, is_filter ? "!=" : "");
        const char *path = arena_text(arena, bytes_of(typed, size));
        if (is_filter && (typed[size + (typed[size] == '!')] != '=' || strchr(typed, '\n')))
            return print_usage("--filter `%.60s`: expected PATH=GLOB or PATH!=GLOB, like ref=refs/heads/main",
                               typed);
        if (!size || path[0] == '.' || strpbrk(path, ",[") || strstr(path, ".."))
            return print_usage("--%s `%.60s`: expected one path like ref, commits.0.id or commits.*.id, "
                               "header:NAME or query:NAME",
                               option, path);
        RETURN_IF_ERROR(check_patterns(typed + size));
        RETURN_IF_ERROR(append_item(arena, option, typed, list));
    }
    return COMMAND_DONE;
}

static int read_sender(const struct command_line *line, struct arena *arena,
                       struct definition_webhook *webhook)
{
    const char *secret = command_line_find(line, "secret"), *option;
    for (size_t i = 0; (option = command_line_find_nth(line, "unset", i)); i++) {
        if (strcmp(option, "secret") == 0)
            webhook->secret[0] = '\0';
        else if (strcmp(option, "filter") == 0)
            webhook->filters = NULL;
        else if (strcmp(option, "id") == 0)
            webhook->id = NULL;
        else if (strcmp(option, "allow-get") == 0)
            webhook->allows_get = false;
        else
            return print_usage("--unset %.60s: expected secret, filter, id or allow-get", option);
    }
    if (secret && !name_is_valid(bytes_of_text(secret)))
        return print_usage(
            "--secret: expected the name of a secret in the job's namespace; see `katydid secret list`");
    if (secret)
        snprintf(webhook->secret, sizeof webhook->secret, "%s", secret);
    webhook->allows_get |= command_line_has(line, "allow-get");
    RETURN_IF_ERROR(read_paths(line, "id", arena, &webhook->id));
    return read_paths(line, "filter", arena, &webhook->filters);
}

// `inner` is the list's separator and the prefix.
static bool has_query_part(const char *list, const char *inner)
{
    return list && (text_starts_with(list, WEBHOOK_QUERY_PREFIX) || strstr(list, inner));
}

static int read_options(const struct command_line *line, struct arena *arena,
                        struct definition_webhook *webhook)
{
    const char *listen = command_line_find(line, "listen");
    const int data_count = command_line_has(line, "field") + command_line_has(line, "no-body") +
                           command_line_has(line, "whole-body");
    RETURN_IF_ERROR(option_count(line, "port", UINT16_MAX, &webhook->port));
    if (webhook->port < LIMIT_WEBHOOK_PORT_MIN)
        return print_usage("--port must be at least %d; for a lower port, use a reverse proxy",
                           LIMIT_WEBHOOK_PORT_MIN);
    if (listen && strcmp(listen, "network") != 0 && strcmp(listen, "loopback") != 0)
        return print_usage("--listen %.60s: expected network or loopback", listen);
    if (listen)
        webhook->is_loopback = strcmp(listen, "loopback") == 0;
    if (data_count > 1)
        return print_usage("choose one of --field, --no-body and --whole-body");
    if (data_count) {
        webhook->fields = NULL;
        webhook->drops_body = command_line_has(line, "no-body");
    }
    RETURN_IF_ERROR(read_paths(line, "field", arena, &webhook->fields));
    RETURN_IF_ERROR(read_sender(line, arena, webhook));
    webhook->reads_query = has_query_part(webhook->fields, "," WEBHOOK_QUERY_PREFIX) ||
                           has_query_part(webhook->id, "," WEBHOOK_QUERY_PREFIX) ||
                           has_query_part(webhook->filters, "\n" WEBHOOK_QUERY_PREFIX);
    if (webhook->reads_query && webhook->secret[0])
        return print_usage("query:NAME cannot be combined with --secret, because no signature covers the "
                           "query; use a field of the body, or one job for each value");
    return COMMAND_DONE;
}

// ---- add, set, rotate and rm ----

// Returns true if the signed records make that node the peer with this name. A former holder may have been
// stolen.
static bool is_gateway(const struct session *session, const struct node_id *id, const char *name)
{
    const struct directory_node *node = directory_find(&session->directory, id);
    return node && strcmp(node->name, name) == 0 && directory_node_holds_name(node) && !node->is_worker;
}

// Returns the URL of one gateway, with its name as the host if its address is unknown.
static json_t *url_of(struct session *session, const struct definition_webhook *webhook, const char *gateway,
                      const char *token)
{
    struct print_text host =
        print_format("%s:%u", webhook->is_loopback ? "127.0.0.1" : gateway, webhook->port);
    struct control_reply reply;
    struct address address;
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    while (client_next(&session->client, CONTROL_REPLY_MEMBER, &reply))
        if (!webhook->is_loopback && is_gateway(session, &reply.is.member.node, gateway) &&
            address_parse(reply.is.member.address, 0, &address)) {
            address.port = (uint16_t)webhook->port;
            address_print(&address, host.text);
        }
    return json_sprintf("http://%s" WEBHOOK_PATH "%s/%s", host.text, name_short_job(session->view.job),
                        token);
}

static void print_urls(const char *name, const json_t *urls)
{
    for (size_t i = 0; i < json_array_size(urls); i++)
        print_line("%s", json_string_value(json_array_get(urls, i)));
    print_notice("a POST to this URL starts %s; keep it secret, and save it now: it is not shown again",
                 name);
}

// Waits for the gateways, and prints the URLs if there is a new `token`. Before it has answered, the address
// of a node that has just joined may be unknown.
static int report(struct session *session, const struct definition *definition, const char *token)
{
    const char *name = name_short_job(session->view.job);
    json_auto_t *gateways = split_list(definition->webhook.gateways, ",");
    json_auto_t *urls = json_array();
    const uint64_t deadline_ms = clock_now_ms() + CONFIRM_MS;
    int status = nodes_load(session); // without them, a URL has the gateway's name
    for (size_t i = 0; i < json_array_size(gateways); i++)
        if (confirm_gateway(session, definition, json_string_value(json_array_get(gateways, i)),
                            deadline_ms) != COMMAND_DONE)
            status = COMMAND_PARTIAL;
    for (size_t i = 0; token[0] && i < json_array_size(gateways); i++)
        json_array_append_new(urls, url_of(session, &definition->webhook,
                                           json_string_value(json_array_get(gateways, i)), token));
    if (token[0] && session->client.is_elsewhere && !definition->webhook.is_loopback)
        print_notice("warning: only the agent says where %s is; check the address in the URL, because "
                     "whoever has it gets the token",
                     definition->webhook.gateways);
    RESULT_SHOW(json_pack("{s:s, s:o, s:O}", "job", name, "version", document_number(definition->version),
                          "urls", urls),
                token[0] ? print_urls(name, urls)
                         : print_line("%s the webhook of %s",
                                      definition->webhook.gateways ? "changed" : "removed", name));
    return status;
}

static int check_action(const struct session *session, enum action action)
{
    const struct trust_definition *present = &session->view.signed_;
    const char *name = name_short_job(session->view.job);
    RETURN_IF_ERROR(job_view_check_supported(&session->view));
    if (transient_is_job(name))
        return print_failure("%s is a one-off job and cannot be changed; create a job with `katydid add`",
                             name);
    if (action == ADD && present->definition.webhook.gateways)
        return print_failure("%s already has a webhook; `katydid hook rotate %s` makes a new URL, and `hook "
                             "set` changes its options",
                             name, name);
    if (action != ADD && !present->definition.webhook.gateways)
        return print_status(COMMAND_NOT_FOUND, "%s has no webhook; create one with `katydid hook add %s`",
                            name, name);
    if (present->permission != PERMISSION_GRANTED) // `edit` also drops a webhook whose URL a thief knows
        return print_failure("the key that signed %s is no longer authorized; review and sign the job with "
                             "`katydid edit %s` first",
                             name, name);
    return sign_check(&session->signer, action == REMOVE ? SCOPE_DEFINE : SCOPE_TRIGGER,
                      present->definition.namespace_name, NULL);
}

static int change(const struct command_line *line, enum action action)
{
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    char name[NAME_JOB_SIZE], token[AUTH_TOKEN_SIZE] = "";
    struct job_change_base base;
    RETURN_IF_ERROR(job_view_name(command_line_argument(line, 1), name));
    RETURN_IF_ERROR(session_open_signing(line, &session));
    RETURN_IF_ERROR(job_view_open(&session.client, &session.trust, name, &session.view));
    RETURN_IF_ERROR(check_action(&session, action));
    job_view_base(&session.signer, &session.view, &base);
    struct job_schema_job job = {.definition = session.view.signed_.definition};
    struct definition_webhook *webhook = &job.definition.webhook;
    if (action == ADD || action == REMOVE)
        *webhook = (struct definition_webhook){.port = action == ADD ? PORT_DEFAULT : 0};
    if (action == ADD || action == ROTATE) {
        auth_make_token(token);
        webhook->token = definition_hash_token(token);
    }
    if (action != REMOVE) {
        RETURN_IF_ERROR(read_options(line, &arena, webhook));
        RETURN_IF_ERROR(read_gateways(line, &session, &arena, webhook));
        RETURN_IF_ERROR(retire_gateways(&session.view.signed_.definition.webhook, &arena, webhook));
        RETURN_IF_ERROR(job_webhook_add_trigger(&job, &arena));
    }
    RETURN_IF_ERROR(sign_fit_definition(&session.signer, &job.definition, &arena));
    RETURN_IF_ERROR(job_webhook_check(&session, &job.definition));
    job_change_set_next(&job.definition, &base, sign_stamp(&session.signer));
    RETURN_IF_ERROR(demand_fit_triggers(&session, &job.definition, base.definition));
    const struct gate_origin origin = gate_origin_of_base(&session.trust, &session.view.signed_);
    RETURN_IF_ERROR(sign_definition(&session.signer, &job.definition, &origin, session_add(&session), NULL));
    RETURN_IF_ERROR(session_put(&session));
    return report(&session, &job.definition, token);
}

int commands_hook(const struct command_line *line)
{
    const char *word = command_line_argument(line, 0);
    size_t action = 0;
    while (action < COUNT_OF(ACTIONS) &&
           strcmp(ACTIONS[action], strcmp(word, "remove") == 0 ? "rm" : word) != 0)
        action++;
    if (action == COUNT_OF(ACTIONS) || line->argument_count != (action == LIST ? 1 : 2))
        return print_usage("expected `katydid hook %s`", line->command->arguments.usage);
    bool has_option = false;
    for (size_t i = 0; i < line->command->option_count; i++)
        if (strcmp(line->command->options[i].name, "accept") != 0)
            has_option |= command_line_has(line, line->command->options[i].name);
    if (has_option ? action >= REMOVE : action == SET)
        return print_usage("`hook %s` %s; see `katydid help hook`", word,
                           has_option ? "takes no options" : "needs an option");
    return action == LIST ? list(line) : change(line, (enum action)action);
}
