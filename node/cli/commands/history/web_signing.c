#include "node/cli/commands/history/web_signing.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/commands/history/web_child.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/io/http/route_table.h"
#include "proto/base/text.h"

enum {
    CALL_COUNT_MAX = 8,
    ARGUMENT_COUNT_MAX = 16 + 2 * (LIMIT_PARAMETER_COUNT_MAX + 1),
    WORD_SIZE_MAX = 2048
};

#define FILE_HEAD "katydid: 1\njobs:"

struct web_signing_call;
typedef void call_step(struct web_signing_call *call);

struct action {
    const char *path, *method;
    bool signs;
    call_step *begin;
    // `command` is the katydid command to run. `required` and `allowed` are comma-separated lists of request
    // fields. A request must have at least one of the `required` fields.
    const char *command, *required, *allowed;
    const char *batch_option; // makes the command act on the batch that the field `batch` names
};

struct web_signing_call {
    struct web_signing_call *next;
    struct web_signing *signing;
    const struct action *action;
    struct http_client *client; // NULL once the client has disconnected or been answered
    struct http_watcher watcher;
    json_t *fields, *answer; // owned
    struct web_child child;
    call_step *then; // step to run when the child exits, or NULL if no child is running
};

// Returns the request's string field `name`, or NULL if it is absent.
static const char *field(const struct web_signing_call *call, const char *name)
{
    return json_string_value(json_object_get(call->fields, name));
}

// ---- children ----

struct words {
    const char *list[ARGUMENT_COUNT_MAX + 1];
    size_t count;
};

static void add_word(struct words *words, const char *word)
{
    assert(words->count < ARGUMENT_COUNT_MAX);
    words->list[words->count++] = word;
}

static void add_option(struct words *words, const char *option, const char *value)
{
    if (value) {
        add_word(words, option);
        add_word(words, value);
    }
}

static struct words words_of(const struct web_signing_call *call, const char *command, const char *argument)
{
    static const char *const PASSED_ON[] = {"--keys", "--operator"};
    struct words words = {{"katydid", command, argument}, 3};
    add_option(&words, "--dir", call->signing->directory); // with a URL, this shares the tunnel
    for (size_t i = 0; i < COUNT_OF(PASSED_ON); i++)
        add_option(&words, PASSED_ON[i], command_line_find(call->signing->line, PASSED_ON[i] + 2));
    return words;
}

static void start(struct web_signing_call *call, struct words *words, const char *input, call_step *then)
{
    call->then = then;
    web_child_start(&call->child, call->signing->loop, words->list, bytes_of_text(input ? input : ""));
}

static void start_apply(struct web_signing_call *call, const char *text, bool is_dry, call_step *then)
{
    struct words words = words_of(call, "apply", "-");
    const char *version = field(call, "version");
    add_word(&words, "--json");
    add_option(&words, "--replaces", version && !version[0] ? "none" : version);
    if (is_dry)
        add_word(&words, "--dry-run");
    start(call, &words, text, then);
}

// Returns the child's stderr as a JSON string, without the "katydid: " prefix on each line.
static json_t *child_stderr(const struct web_signing_call *call)
{
    static const char PREFIX[] = "katydid: ";
    CLEANUP(buffer_deinit) struct buffer text = {0};
    for (const char *line = (const char *)call->child.err.data; *line; line += *line == '\n') {
        line += text_starts_with(line, PREFIX) ? strlen(PREFIX) : 0;
        buffer_add_format(&text, "%s%.*s", text.size ? "\n" : "", (int)strcspn(line, "\n"), line);
        line += strcspn(line, "\n");
    }
    return document_bytes(buffer_view(&text));
}

// Returns the child's stdout parsed as JSON, or NULL if it is not JSON.
static json_t *child_json(const struct web_signing_call *call)
{
    return json_loads((const char *)call->child.out.data, 0, NULL);
}

static const char *text_in(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "";
}

// ---- responses ----

static void respond(struct web_signing_call *call, unsigned status, json_t *document)
{
    AUTO_FREE char *text = json_dumps(document, JSON_COMPACT);
    http_respond(call->client, &(struct http_head){status, "application/json", NULL}, bytes_of_text(text));
    call->client = NULL;
    json_decref(document);
}

// Sends an error response and returns true if the child failed.
static bool refuse_if_failed(struct web_signing_call *call)
{
    int status = call->child.status;
    if (status == COMMAND_DONE || status == COMMAND_PARTIAL)
        return false;
    respond(call,
            status == COMMAND_USAGE       ? 400
            : status == COMMAND_NOT_FOUND ? 404
            : status == COMMAND_NO_AGENT  ? 503
                                          : 409,
            json_pack("{s:[], s:{s:i, s:o}}", "replies", "end", "exit_status", status, "text",
                      child_stderr(call)));
    return true;
}

static void reply_done(struct web_signing_call *call)
{
    if (!refuse_if_failed(call))
        respond(call, 200, json_pack("{s:o?, s:o}", "done", child_json(call), "said", child_stderr(call)));
}

static void reply_me(struct web_signing_call *call)
{
    json_auto_t *plan = child_json(call);
    const json_t *signer = json_object_get(plan, "signer");
    respond(call, 200,
            json_pack("{s:s, s:s, s:b, s:o}", "operator", text_in(signer, "name"), "default_user",
                      text_in(signer, "default_user"), "is_sealed",
                      json_is_true(json_object_get(signer, "is_sealed")), "problem",
                      signer ? json_string("") : child_stderr(call)));
}

// Handles GET /person/me, which asks which operator key would sign. Finds out through a dry run of `katydid
// apply` with an empty job file.
static void begin_me(struct web_signing_call *call)
{
    start_apply(call, FILE_HEAD " {}\n", true, reply_me);
}

static json_t *version_document(const json_t *definition)
{
    return json_pack("{s:s+, s:s, s:s}", "text", FILE_HEAD "\n", text_in(definition, "yaml"), "by",
                     text_in(definition, "by"), "at", text_in(definition, "at"));
}

static void reply_job(struct web_signing_call *call)
{
    if (refuse_if_failed(call))
        return;
    json_t *job = child_json(call), *conflicts = json_array();
    const json_t *definition = json_object_get(job, "definition"),
                 *others = json_object_get(job, "conflicts");
    json_t *answer = version_document(definition);
    CLEANUP(buffer_deinit) struct buffer version = {0};
    buffer_add_text(&version, text_in(definition, "record"));
    for (size_t i = 0; i < json_array_size(others); i++) {
        json_array_append_new(conflicts, version_document(json_array_get(others, i)));
        if (i < LIMIT_SETTLED_COUNT_MAX)
            buffer_add_format(&version, ",%s", text_in(json_array_get(others, i), "record"));
    }
    json_object_update_new(answer, json_pack("{s:s, s:O?, s:o, s:o}", "job", text_in(job, "name"), "params",
                                             json_object_get(job, "params"), "version",
                                             document_bytes(buffer_view(&version)), "conflicts", conflicts));
    respond(call, 200, answer);
    json_decref(job);
}

static void begin_job(struct web_signing_call *call)
{
    struct words words = words_of(call, "show", field(call, "job"));
    add_word(&words, "--json");
    start(call, &words, NULL, reply_job);
}

static void begin_history(struct web_signing_call *call)
{
    struct words words = words_of(call, "history", "--json");
    add_word(&words, "--brief");
    add_option(&words, "--limit", field(call, "limit"));
    if (field(call, "job"))
        add_word(&words, field(call, "job"));
    start(call, &words, NULL, reply_done);
}

static void reply_earlier(struct web_signing_call *call)
{
    if (!refuse_if_failed(call))
        respond(call, 200,
                json_pack("{s:o, s:o}", "text", document_bytes(buffer_view(&call->child.out)), "said",
                          child_stderr(call)));
}

static void begin_earlier(struct web_signing_call *call)
{
    struct words words = words_of(call, "revert", field(call, "job"));
    add_word(&words, "--print");
    if (field(call, "which"))
        add_word(&words, field(call, "which"));
    start(call, &words, NULL, reply_earlier);
}

static void reply_check(struct web_signing_call *call)
{
    json_auto_t *plan = call->child.status == COMMAND_DONE ? child_json(call) : NULL;
    respond(call, 200,
            json_pack("{s:b, s:O, s:s, s:o}", "is_fine", plan != NULL, "explanation", call->answer, "diff",
                      text_in(plan, "diff"), "said", child_stderr(call)));
}

// Starts a dry run of `katydid apply` after `katydid check` has accepted the job file. The dry run produces
// the diff and all warnings, including those that can only be found by asking the fleet.
static void begin_diff(struct web_signing_call *call)
{
    call->answer = document_bytes(buffer_view(&call->child.out));
    if (call->child.status == COMMAND_DONE)
        start_apply(call, field(call, "text"), true, reply_check);
    else
        reply_check(call);
}

static void begin_check(struct web_signing_call *call)
{
    struct words words = words_of(call, "check", "-");
    start(call, &words, field(call, "text"), begin_diff);
}

// Prints the change on the terminal, then signs it. The user must see what a passphrase prompt is for,
// because someone else who has the page's URL may have made the request.
static void sign_text(struct web_signing_call *call)
{
    if (refuse_if_failed(call))
        return;
    json_auto_t *plan = child_json(call);
    const json_t *added = json_array_get(json_object_get(plan, "added"), 0),
                 *changed = json_array_get(json_object_get(plan, "changed"), 0);
    print_notice("signing for the web page: apply %s",
                 added || changed ? json_string_value(added ? added : changed) : "");
    fputs(text_in(plan, "diff"), stderr); // already escaped for the terminal
    start_apply(call, field(call, "text"), false, reply_done);
}

static void begin_apply(struct web_signing_call *call)
{
    start_apply(call, field(call, "text"), true, sign_text);
}

// Runs the action's command on the run, batch or job of the request. `format_option` may be NULL.
static void start_command(struct web_signing_call *call, const char *format_option)
{
    static const char *const OPTIONS[] = {"--for", "--note", "--on", "--data"};
    const char *batch = field(call, "batch"), *run = field(call, "run");
    const char *target = batch ? batch : run ? run : field(call, "job");
    struct words words = words_of(call, call->action->command, target);
    if (format_option)
        add_word(&words, format_option);
    if (batch)
        add_word(&words, call->action->batch_option);
    else if (run && strcmp(call->action->command, "retry") == 0)
        add_option(&words, "--job", field(call, "job"));
    print_notice("signing for the web page: %s %s%s", call->action->command, batch ? "batch " : "", target);
    for (size_t i = 0; i < COUNT_OF(OPTIONS); i++) {
        const char *value = field(call, OPTIONS[i] + 2);
        add_option(&words, OPTIONS[i], value);
        if (value)
            print_notice("  %s %s", OPTIONS[i], value);
    }
    // One NAME=VALUE on each line. The command refuses one more than the limit.
    AUTO_FREE char *lines = field(call, "params") ? base_copy_text(field(call, "params")) : NULL;
    char *rest = lines;
    for (size_t i = 0; rest && i <= LIMIT_PARAMETER_COUNT_MAX; i++) {
        const char *entry = strsep(&rest, "\n");
        add_option(&words, "--param", entry);
        print_notice("  --param %s", entry);
    }
    start(call, &words, NULL, reply_done);
}

static void begin_command(struct web_signing_call *call)
{
    start_command(call, "--json");
}

// A retry signs data and arguments that the agent supplies. The command prints them first, so its output goes
// to the terminal.
static void begin_retry(struct web_signing_call *call)
{
    call->child.echoes_output = true;
    start_command(call, NULL);
}

// ---- requests ----

static const struct action ACTIONS[] = {
    {"/person/me", "GET", false, begin_me, NULL, "", "", NULL},
    {"/person/job", "GET", false, begin_job, NULL, "job", "job", NULL},
    {"/person/history", "POST", false, begin_history, NULL, "limit", "limit,job", NULL},
    {"/person/earlier", "POST", false, begin_earlier, NULL, "job", "job,which", NULL},
    {"/person/check", "POST", false, begin_check, NULL, "text", "text,version,job", NULL},
    {"/person/apply", "POST", true, begin_apply, NULL, "text", "text,version,job", NULL},
    {"/person/run", "POST", true, begin_command, "run", "job", "job,data,on,params", NULL},
    {"/person/pause", "POST", true, begin_command, "pause", "job", "job,for,note", NULL},
    {"/person/resume", "POST", true, begin_command, "resume", "job", "job", NULL},
    {"/person/cancel", "POST", true, begin_command, "cancel", "job,run,batch", "job,run,batch", "--batch"},
    {"/person/retry", "POST", true, begin_retry, "retry", "job,run,batch", "job,run,batch,on", "--failed"},
    {"/person/delete", "POST", true, begin_command, "rm", "job", "job", NULL},
};

// Validates a request field. Job, run and batch names become positional arguments, so they must not look like
// options or patterns. Other values follow their option and are only limited in length.
static bool is_valid_field(const char *name, const char *value)
{
    char namespace_name[NAME_SIZE], job[NAME_SIZE];
    if (name_is_listed(name, "job,run,batch"))
        return name_split_job(value, namespace_name, job);
    if (strcmp(name, "which") == 0) // positional too
        return value[strspn(value, "0123456789abcdef")] == 0;
    return name_is_listed(name, "text,data,params") || strlen(value) <= WORD_SIZE_MAX;
}

// Validates the request's fields. Returns false after sending an error response.
static bool check_fields(const struct action *action, json_t *fields, struct http_client *client)
{
    bool has_required = !action->required[0];
    for (void *at = json_object_iter(fields); at; at = json_object_iter_next(fields, at)) {
        const char *name = json_object_iter_key(at), *value = json_string_value(json_object_iter_value(at));
        if (!name[0] || !name_is_listed(name, action->allowed) || !value || !is_valid_field(name, value)) {
            http_refuse(client, 400, "%s accepts only these string fields, with valid job and run names: %s",
                        action->path, action->allowed);
            return false;
        }
        has_required |= name_is_listed(name, action->required);
    }
    bool has_version = action->begin != begin_apply || json_object_get(fields, "version");
    if (!has_required || !has_version)
        http_refuse(client, 400, "%s needs a JSON object with: %s", action->path,
                    has_required ? "version" : action->required);
    return has_required && has_version;
}

// Returns the request's fields from its JSON body or its `job` query parameter, or NULL if there are none or
// the JSON is invalid.
static json_t *read_fields(const struct http_request *request)
{
    // The arena needs no limit, because the size of the request header is already limited.
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX};
    const char *job = route_find_value(request->query, "job", &arena);
    return request->body.size ? json_loadb((const char *)request->body.data, request->body.size,
                                           JSON_REJECT_DUPLICATES, NULL)
           : job              ? json_pack("{s:s}", "job", job)
                              : NULL;
}

// Returns true if another call may start; otherwise responds with 429. Only one call may sign at a time,
// because there is one terminal for passphrase prompts.
static bool check_capacity(const struct web_signing *signing, const struct action *action,
                           struct http_client *client)
{
    size_t count = 0;
    for (const struct web_signing_call *call = signing->calls; call; call = call->next, count++) {
        if (action->signs && call->action->signs) {
            http_refuse(client, 429,
                        "another request is being signed; check whether `katydid web` is asking for a "
                        "passphrase in its terminal");
            return false;
        }
    }
    if (count >= CALL_COUNT_MAX)
        http_refuse(client, 429, "too many requests; try again in a moment");
    return count < CALL_COUNT_MAX;
}

static void call_free(struct web_signing_call *call)
{
    struct web_signing_call **link = &call->signing->calls;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    web_child_deinit(&call->child);
    json_decref(call->fields);
    json_decref(call->answer);
    free(call);
}

static void child_ended(struct web_child *child)
{
    struct web_signing_call *call = CONTAINER_OF(child, struct web_signing_call, child);
    call_step *then = call->then;
    call->then = NULL;
    if (call->client)
        then(call);
    if (!call->then)
        call_free(call);
}

static void on_drained(struct http_watcher *watcher)
{
    (void)watcher; // There is nothing more to write, because each response is sent in one piece.
}

// Handles a client disconnect. A child process that is signing is left to finish, because it may be prompting
// on the terminal or be partly done.
static void on_disconnect(struct http_watcher *watcher, struct http_client *client)
{
    struct web_signing_call *call = CONTAINER_OF(watcher, struct web_signing_call, watcher);
    (void)client;
    call->client = NULL;
    if (!call->action->signs)
        web_child_stop(&call->child);
}

static void begin(struct web_signing *signing, const struct action *action, struct http_client *client,
                  json_t *fields)
{
    struct web_signing_call *call = base_alloc(1, sizeof *call);
    *call = (struct web_signing_call){.next = signing->calls,
                                      .signing = signing,
                                      .action = action,
                                      .client = client,
                                      .watcher = {on_drained, on_disconnect},
                                      .fields = json_incref(fields),
                                      .child.ended = child_ended};
    signing->calls = call;
    http_watch(client, &call->watcher);
    action->begin(call);
}

void web_signing_serve(struct web_signing *signing, struct http_client *client,
                       const struct http_request *request)
{
    const struct action *action = ACTIONS;
    while (action < ACTIONS + COUNT_OF(ACTIONS) && strcmp(action->path, request->path) != 0)
        action++;
    json_auto_t *fields = read_fields(request);
    if (action == ACTIONS + COUNT_OF(ACTIONS))
        http_refuse(client, 404, "no such path");
    else if (strcmp(action->method, request->method) != 0)
        http_refuse(client, 405, "method not allowed; use %s", action->method);
    else if (check_fields(action, fields, client) && check_capacity(signing, action, client))
        begin(signing, action, client, fields);
}

void web_signing_close(struct web_signing *signing)
{
    for (struct web_signing_call *call = signing->calls; call; call = call->next) {
        if (call->client) {
            http_watch(call->client, NULL);
            http_refuse(call->client, 503, "`katydid web` has stopped");
        }
        call->client = NULL;
        web_child_stop(&call->child);
    }
}
