#include "node/cli/commands/web_person.h"

#include <stdlib.h>
#include <string.h>

#include "node/cli/commands/web_child.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/http/route.h"
#include "proto/text.h"

enum { CALL_COUNT_MAX = 8, ARGUMENT_COUNT_MAX = 16, WORD_SIZE_MAX = 2048 };

#define FILE_HEAD "katydid: 1\njobs:"

struct web_person_call;
typedef void call_step(struct web_person_call *call);

struct action {
    const char *path, *method;
    bool signs;
    call_step *begin;
    const char *command, *needs, *takes; // the last two: members of the request, with commas between them
};

struct web_person_call {
    struct web_person_call *next;
    struct web_person *person;
    const struct action *action;
    struct http_client *client; // NULL: it has gone, or was answered
    struct http_watcher watcher;
    json_t *asked, *answer; // owned
    struct web_child child;
    call_step *then; // when the child has ended; NULL: none runs
};

// NULL: it is not there.
static const char *asked(const struct web_person_call *call, const char *name)
{
    return json_string_value(json_object_get(call->asked, name));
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

static struct words words_of(const struct web_person_call *call, const char *command, const char *argument)
{
    static const char *const PASSED_ON[] = {"--dir", "--keys", "--operator"};
    struct words words = {{"katydid", command, argument}, 3};
    for (size_t i = 0; i < COUNT_OF(PASSED_ON); i++)
        add_option(&words, PASSED_ON[i], command_line_find(call->person->line, PASSED_ON[i] + 2));
    return words;
}

static void start(struct web_person_call *call, struct words *words, const char *input, call_step *then)
{
    call->then = then;
    web_child_start(&call->child, call->person->loop, words->list, bytes_of_text(input ? input : ""));
}

static void start_apply(struct web_person_call *call, const char *text, bool is_dry, call_step *then)
{
    struct words words = words_of(call, "apply", "-");
    const char *version = asked(call, "version");
    add_word(&words, "--json");
    add_option(&words, "--replaces", version && !version[0] ? "none" : version);
    if (is_dry)
        add_word(&words, "--dry-run");
    start(call, &words, text, then);
}

// What it wrote to stderr, without the name of the program before each line.
static json_t *said(const struct web_person_call *call)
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

// NULL: it printed no JSON.
static json_t *printed(const struct web_person_call *call)
{
    return json_loads((const char *)call->child.out.data, 0, NULL);
}

static const char *text_in(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "";
}

// ---- answers ----

static void respond(struct web_person_call *call, unsigned status, json_t *document)
{
    AUTO_FREE char *text = json_dumps(document, JSON_COMPACT);
    http_respond(call->client, &(struct http_head){status, "application/json", NULL}, bytes_of_text(text));
    call->client = NULL;
    json_decref(document);
}

// False: it went well.
static bool refuse_if_failed(struct web_person_call *call)
{
    int status = call->child.status;
    if (status == COMMAND_DONE || status == COMMAND_PARTIAL)
        return false;
    respond(call,
            status == COMMAND_USAGE       ? 400
            : status == COMMAND_NOT_FOUND ? 404
            : status == COMMAND_NO_AGENT  ? 503
                                          : 409,
            json_pack("{s:[], s:{s:i, s:o}}", "replies", "end", "exit_status", status, "text", said(call)));
    return true;
}

static void tell_done(struct web_person_call *call)
{
    if (!refuse_if_failed(call))
        respond(call, 200, json_pack("{s:o?, s:o}", "done", printed(call), "said", said(call)));
}

static void tell_me(struct web_person_call *call)
{
    json_auto_t *plan = printed(call);
    const json_t *signer = json_object_get(plan, "signer");
    respond(call, 200,
            json_pack("{s:s, s:b, s:o}", "operator", text_in(signer, "name"), "is_sealed",
                      json_is_true(json_object_get(signer, "is_sealed")), "problem",
                      signer ? json_string("") : said(call)));
}

// Who would sign nothing would sign anything else.
static void ask_me(struct web_person_call *call)
{
    start_apply(call, FILE_HEAD " {}\n", true, tell_me);
}

static json_t *version_document(const json_t *definition)
{
    return json_pack("{s:s+, s:s, s:s}", "text", FILE_HEAD "\n", text_in(definition, "yaml"), "by",
                     text_in(definition, "by"), "at", text_in(definition, "at"));
}

static void tell_job(struct web_person_call *call)
{
    if (refuse_if_failed(call))
        return;
    json_t *shown = printed(call), *conflicts = json_array();
    const json_t *definition = json_object_get(shown, "definition"),
                 *others = json_object_get(shown, "conflicts");
    json_t *answer = version_document(definition);
    CLEANUP(buffer_deinit) struct buffer version = {0};
    buffer_add_text(&version, text_in(definition, "record"));
    for (size_t i = 0; i < json_array_size(others); i++) {
        json_array_append_new(conflicts, version_document(json_array_get(others, i)));
        if (i < LIMIT_SETTLED_COUNT_MAX)
            buffer_add_format(&version, ",%s", text_in(json_array_get(others, i), "record"));
    }
    json_object_update_new(answer, json_pack("{s:s, s:o, s:o}", "job", text_in(shown, "name"), "version",
                                             document_bytes(buffer_view(&version)), "conflicts", conflicts));
    respond(call, 200, answer);
    json_decref(shown);
}

static void ask_job(struct web_person_call *call)
{
    struct words words = words_of(call, "show", asked(call, "job"));
    add_word(&words, "--json");
    start(call, &words, NULL, tell_job);
}

static void tell_check(struct web_person_call *call)
{
    json_auto_t *plan = call->child.status == COMMAND_DONE ? printed(call) : NULL;
    respond(call, 200,
            json_pack("{s:b, s:O, s:s, s:o}", "is_fine", plan != NULL, "explanation", call->answer, "diff",
                      text_in(plan, "diff"), "said", said(call)));
}

// The dry run says all warnings again, and those that take the fleet to see.
static void ask_difference(struct web_person_call *call)
{
    call->answer = document_bytes(buffer_view(&call->child.out));
    if (call->child.status == COMMAND_DONE)
        start_apply(call, asked(call, "text"), true, tell_check);
    else
        tell_check(call);
}

static void ask_check(struct web_person_call *call)
{
    struct words words = words_of(call, "check", "-");
    start(call, &words, asked(call, "text"), ask_difference);
}

// Who is asked for a passphrase on the terminal has to know what for: the link may be in other hands.
static void sign_text(struct web_person_call *call)
{
    if (refuse_if_failed(call))
        return;
    json_auto_t *plan = printed(call);
    const json_t *added = json_array_get(json_object_get(plan, "added"), 0),
                 *changed = json_array_get(json_object_get(plan, "changed"), 0);
    print_notice("the page signs: apply %s",
                 added || changed ? json_string_value(added ? added : changed) : "");
    fputs(text_in(plan, "diff"), stderr); // harmless already
    start_apply(call, asked(call, "text"), false, tell_done);
}

static void ask_apply(struct web_person_call *call)
{
    start_apply(call, asked(call, "text"), true, sign_text);
}

static void ask_order(struct web_person_call *call)
{
    const char *meant = asked(call, "run") ? asked(call, "run") : asked(call, "job");
    struct words words = words_of(call, call->action->command, meant);
    add_word(&words, "--json");
    add_option(&words, "--for", asked(call, "for"));
    add_option(&words, "--note", asked(call, "note"));
    print_notice("the page signs: %s %s", call->action->command, meant);
    start(call, &words, NULL, tell_done);
}

// ---- requests ----

static const struct action ACTIONS[] = {
    {"/person/me", "GET", false, ask_me, NULL, "", ""},
    {"/person/job", "GET", false, ask_job, NULL, "job", "job"},
    {"/person/check", "POST", false, ask_check, NULL, "text", "text,version,job"},
    {"/person/apply", "POST", true, ask_apply, NULL, "text", "text,version,job"},
    {"/person/run", "POST", true, ask_order, "run", "job", "job"},
    {"/person/pause", "POST", true, ask_order, "pause", "job", "job,for,note"},
    {"/person/resume", "POST", true, ask_order, "resume", "job", "job"},
    {"/person/cancel", "POST", true, ask_order, "cancel", "job,run", "job,run"},
};

// Names stand alone on a command line, so none may look like an option. All else follows its option.
static bool is_fit(const char *name, const char *value)
{
    char namespace_name[NAME_ROOM], job[NAME_ROOM];
    if (strcmp(name, "job") == 0 || strcmp(name, "run") == 0)
        return name_split_job(value, namespace_name, job);
    return strcmp(name, "text") == 0 || strlen(value) <= WORD_SIZE_MAX;
}

// False: it has been refused.
static bool is_complete(const struct action *action, json_t *members, struct http_client *client)
{
    bool has_need = !action->needs[0];
    for (void *at = json_object_iter(members); at; at = json_object_iter_next(members, at)) {
        const char *name = json_object_iter_key(at), *value = json_string_value(json_object_iter_value(at));
        if (!name[0] || !name_is_listed(name, action->takes) || !value || !is_fit(name, value)) {
            http_refuse(client, 400,
                        "%s takes these texts and no others, and jobs and runs by their names: %s",
                        action->path, action->takes);
            return false;
        }
        has_need |= name_is_listed(name, action->needs);
    }
    bool has_version = action->begin != ask_apply || json_object_get(members, "version");
    if (!has_need || !has_version)
        http_refuse(client, 400, "%s needs a JSON object with: %s", action->path,
                    has_need ? "version" : action->needs);
    return has_need && has_version;
}

// NULL where it is no JSON.
static json_t *read_members(const struct http_request *request)
{
    CLEANUP(arena_deinit) struct arena arena = {.ceiling = SIZE_MAX}; // the head is bounded
    const char *job = route_find_value(request->query, "job", &arena);
    return request->body.size ? json_loadb((const char *)request->body.data, request->body.size,
                                           JSON_REJECT_DUPLICATES, NULL)
           : job              ? json_pack("{s:s}", "job", job)
                              : NULL;
}

// One signature at a time: there is one terminal to ask on.
static bool has_room(const struct web_person *person, const struct action *action, struct http_client *client)
{
    size_t count = 0;
    for (const struct web_person_call *call = person->calls; call; call = call->next, count++) {
        if (action->signs && call->action->signs) {
            http_refuse(client, 429,
                        "something else is being signed; see whether the terminal of `katydid web` asks for "
                        "a passphrase");
            return false;
        }
    }
    if (count >= CALL_COUNT_MAX)
        http_refuse(client, 429, "too much is asked at once; try again in a moment");
    return count < CALL_COUNT_MAX;
}

static void call_free(struct web_person_call *call)
{
    struct web_person_call **link = &call->person->calls;
    while (*link != call)
        link = &(*link)->next;
    *link = call->next;
    web_child_deinit(&call->child);
    json_decref(call->asked);
    json_decref(call->answer);
    free(call);
}

static void child_ended(struct web_child *child)
{
    struct web_person_call *call = CONTAINER_OF(child, struct web_person_call, child);
    call_step *then = call->then;
    call->then = NULL;
    if (call->client)
        then(call);
    if (!call->then)
        call_free(call);
}

static void drained(struct http_watcher *watcher)
{
    (void)watcher; // an answer is one piece
}

// What signs is seen through: it may hold the terminal, or be half way.
static void gone(struct http_watcher *watcher, struct http_client *client)
{
    struct web_person_call *call = CONTAINER_OF(watcher, struct web_person_call, watcher);
    (void)client;
    call->client = NULL;
    if (!call->action->signs)
        web_child_stop(&call->child);
}

static void begin(struct web_person *person, const struct action *action, struct http_client *client,
                  json_t *members)
{
    struct web_person_call *call = base_alloc(1, sizeof *call);
    *call = (struct web_person_call){.next = person->calls,
                                     .person = person,
                                     .action = action,
                                     .client = client,
                                     .watcher = {drained, gone},
                                     .asked = json_incref(members),
                                     .child.ended = child_ended};
    person->calls = call;
    http_watch(client, &call->watcher);
    action->begin(call);
}

void web_person_serve(struct web_person *person, struct http_client *client,
                      const struct http_request *request)
{
    const struct action *action = ACTIONS;
    while (action < ACTIONS + COUNT_OF(ACTIONS) && strcmp(action->path, request->path) != 0)
        action++;
    json_auto_t *members = read_members(request);
    if (action == ACTIONS + COUNT_OF(ACTIONS))
        http_refuse(client, 404, "there is nothing at that path");
    else if (strcmp(action->method, request->method) != 0)
        http_refuse(client, 405, "that is asked with %s", action->method);
    else if (is_complete(action, members, client) && has_room(person, action, client))
        begin(person, action, client, members);
}

void web_person_close(struct web_person *person)
{
    for (struct web_person_call *call = person->calls; call; call = call->next) {
        if (call->client) {
            http_watch(call->client, NULL);
            http_refuse(call->client, 503, "`katydid web` has ended");
        }
        call->client = NULL;
        web_child_stop(&call->child);
    }
}
