// secret.c - the `secret` command: dispatches to its subcommands, and implements `list` and `rm`.
#include "node/cli/commands/secrets/secret.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "crdt/scope_match.h"
#include "node/cli/client/seen_versions.h"
#include "node/cli/commands.h"
#include "node/cli/output/print.h"
#include "node/cli/output/table_grid.h"
#include "node/os/clock.h"
#include "proto/base/typo_suggestion.h"

struct search {
    const struct trust *trust;
    json_t *users; // has an array of job names for each secret in use
};

static void add_version(json_t *users, const struct definition *job, json_t *job_name)
{
    for (size_t i = 0; i < job->secret_count + (job->webhook.secret[0] != 0); i++) {
        const struct secret_name name = secrets_name(
            job->namespace_name, i < job->secret_count ? job->secrets[i].name : job->webhook.secret);
        if (!json_object_get(users, name.text))
            json_object_set_new(users, name.text, json_array());
        json_t *jobs = json_object_get(users, name.text);
        if (json_array_get(jobs, json_array_size(jobs) - 1) != job_name)
            json_array_append(jobs, job_name);
    }
}

// The last good version counts while a node runs it, or may have to go back to it.
static int add_user(void *context, const struct job_view *view)
{
    const struct search *search = context;
    const struct control_rollout *rollout = &view->row->rollout;
    json_auto_t *job_name = document_text(name_short_job(view->job));
    CLEANUP(trust_close_definition) struct trust_definition good = {0};
    add_version(search->users, &view->signed_.definition, job_name);
    if (rollout->fallback.size &&
        trust_open_definition(search->trust, view->job, rollout->fallback, &good) == COMMAND_DONE)
        add_version(search->users, &good.definition, job_name);
    return COMMAND_DONE;
}

static json_t *users_of(json_t *users, const char *name)
{
    json_t *jobs = json_object_get(users, name);
    return jobs ? json_incref(jobs) : json_array();
}

// ---- secret list ----

static const char *find_problem(const struct session *session, struct table_job *entry)
{
    const struct node_id signer = table_record_signer(entry->active);
    if (!table_job_is_runnable(entry))
        return permission_text(table_job_permission(entry));
    if (permission_has_expired(&session->trust.log, &signer, clock_wall_ms()))
        return permission_text(PERMISSION_EXPIRED);
    if (!secret_is_complete(entry))
        return "its last change has arrived only in part, so some nodes may lack the new value";
    return entry->conflict_count ? "it was changed twice at the same time, and one change was lost" : NULL;
}

static json_t *describe(const struct secret_command *command, struct table_job *entry, json_t *users)
{
    const struct session *session = &command->session;
    const struct secret *secret = table_job_secret(entry);
    const struct secret_name name = secrets_name(secret->namespace_name, secret->name);
    const struct node_id signer = table_record_signer(entry->active);
    AUTO_FREE char *options = secret_nodes_describe(&secret->selection);
    json_t *nodes = json_array(), *missing = json_array();
    for (const struct directory_node *node = NULL;
         (node = secrets_next_node(session, &command->secrets, node));)
        if (secret_is_sealed_to(entry, &node->id))
            json_array_append_new(nodes, document_text(node->name));
        else if (secret_selects(&secret->selection, node))
            json_array_append_new(missing, document_text(node->name));
    return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "name", name.text, "version",
                     document_number(secret->version), "changed", document_time(stamp_wall_ms(secret->stamp)),
                     "signer", document_text(authority_log_find_operator(&session->trust.log, &signer)->name),
                     "selection", document_text(options), "nodes", nodes, "missing", missing, "jobs",
                     users_of(users, name.text), "problem",
                     document_text_or_null(find_problem(session, entry)));
}

static void add_row(struct grid *grid, const json_t *item, int64_t changed_ms)
{
    AUTO_FREE char *nodes = secrets_join(json_object_get(item, "nodes"));
    AUTO_FREE char *jobs = secrets_join(json_object_get(item, "jobs"));
    grid_add(grid, result_text(item, "name"));
    grid_add(grid, print_relative(changed_ms, clock_wall_ms()).text);
    grid_add(grid, result_text(item, "signer"));
    grid_add(grid, result_text(item, "selection"));
    grid_add(grid, nodes[0] ? nodes : "-");
    grid_add(grid, jobs[0] ? jobs : "-");
}

static void notice_problems(const json_t *item, bool can_sync)
{
    const char *name = result_text(item, "name"), *problem = result_text(item, "problem");
    AUTO_FREE char *missing = secrets_join(json_object_get(item, "missing"));
    if (problem)
        print_notice("%s: %s; set it again with `katydid secret set %s`", name, problem, name);
    else if (missing[0])
        print_notice("%s is not sealed to %s yet; run `katydid secret %s %s`%s", name, missing,
                     can_sync ? "sync" : "set", name, can_sync ? "" : " with --node, --where or --all");
}

static void print_list(const struct secret_command *command, const json_t *items)
{
    static const char *const HEADINGS[] = {"SECRET", "CHANGED", "?BY", "?SELECTION", "~NODES", "JOBS"};
    CLEANUP(grid_deinit) struct grid grid = {0};
    size_t index = 0;
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (struct table_job *entry = NULL; (entry = table_next_secret(&command->secrets.table, entry));)
        if (entry->active)
            add_row(&grid, json_array_get(items, grid_row_count(&grid)), stamp_wall_ms(entry->active->stamp));
    grid_print_or(&grid, "no secrets; add one with `katydid secret set NAME`");
    for (struct table_job *entry = NULL; (entry = table_next_secret(&command->secrets.table, entry));)
        if (entry->active)
            notice_problems(json_array_get(items, index++), secrets_can_sync(&command->session, entry));
}

static int list(struct secret_command *command)
{
    json_auto_t *users = json_object(), *items = json_array();
    RETURN_IF_ERROR(job_view_each(&command->session.client, &command->session.trust, add_user,
                                  &(struct search){&command->session.trust, users}));
    for (struct table_job *entry = NULL; (entry = table_next_secret(&command->secrets.table, entry));)
        if (entry->active)
            json_array_append_new(items, describe(command, entry, users));
    RESULT_SHOW(json_pack("{s:O}", "items", items), print_list(command, items));
    return COMMAND_DONE;
}

// ---- secret rm ----

static uint64_t incarnation_of(const struct secret_command *command)
{
    return command->entry ? command->entry->incarnation : 0;
}

// Returns true if the user has signed a later incarnation than the agent shows, which a host could still
// submit.
static bool is_withheld(const struct secret_command *command)
{
    return incarnation_of(command) <
           seen_get(command->session.trust.seen,
                    seen_key(SEEN_OWN_SECRET, command->namespace_name, command->name));
}

static int remove_secret(struct secret_command *command)
{
    struct session *session = &command->session;
    const char *name = command->shown.text;
    json_auto_t *users = json_object();
    RETURN_IF_ERROR(
        job_view_each(&session->client, &session->trust, add_user, &(struct search){&session->trust, users}));
    json_auto_t *jobs = users_of(users, name);
    AUTO_FREE char *job_names = secrets_join(jobs);
    if (job_names[0] && !command_line_has(command->line, "yes"))
        return print_failure(
            "secret %s is used by %s, whose runs would be denied; add --yes to delete it anyway", name,
            job_names);
    struct removal removal = {.incarnation = (incarnation_of(command) | 1) + 1,
                              .stamp = sign_stamp(&session->signer),
                              .is_secret = true};
    memcpy(removal.namespace_name, command->namespace_name, NAME_SIZE);
    memcpy(removal.name, command->name, NAME_SIZE);
    RETURN_IF_ERROR(sign_removal(&session->signer, &removal, session_add(session), NULL));
    RETURN_IF_ERROR(session_put(session));
    RESULT_SHOW(json_pack("{s:s, s:O}", "deleted", name, "jobs", jobs),
                print_line("deleted secret %s%s%s", name, job_names[0] ? "; runs are now denied for " : "",
                           job_names));
    return COMMAND_DONE;
}

// ---- the command ----

static const struct subcommand {
    const char *name, *usage;
    int (*run)(struct secret_command *command);
    size_t name_count_min, name_count_max;
    const char *options; // comma-separated
} SUBCOMMANDS[] = {
    {"set", "set NAME", secret_set, 1, 1, "node,where,all,workers,from-file,yes,accept"},
    {"list", "list", list, 0, 0, ""},
    {"rm", "rm NAME", remove_secret, 1, 1, "yes"},
    {"sync", "sync [NAME]", secret_sync, 0, 1, "node,where,all,workers,yes,accept"},
};

// Checks the arguments without repeating them in errors, because one of them may be a value.
static int read_arguments(const struct subcommand *subcommand, struct secret_command *command)
{
    const struct command_line *line = command->line;
    const char *name = command_line_argument(line, 1);
    const size_t count = line->argument_count - 1;
    if (subcommand->run == secret_set && (count > 1 || (name && strchr(name, '='))))
        return print_usage("a value is never an argument, where other users and the shell's history see it; "
                           "run `katydid secret set NAME` and type or pipe it, or use --from-file FILE");
    if (count < subcommand->name_count_min || count > subcommand->name_count_max)
        return print_usage("%s; usage: katydid secret %s", count ? "too many arguments" : "missing argument",
                           subcommand->usage);
    for (size_t i = 0; i < line->command->option_count; i++) {
        const char *option = line->command->options[i].name;
        if (command_line_has(line, option) && !name_is_listed(option, subcommand->options))
            return print_usage("`secret %s` has no option --%s; see `katydid help secret`", subcommand->name,
                               option);
    }
    if (!name && (secret_nodes_has_options(line) || command_line_has(line, "workers")))
        return print_usage(
            "nodes are chosen for one secret at a time; usage: katydid secret sync NAME --node NODE");
    if (name && !name_split_job(name, command->namespace_name, command->name))
        return print_usage(
            "invalid secret name; use NAME or NAMESPACE/NAME, made of up to %d letters, digits, "
            "`.`, `_` and `-`",
            LIMIT_NAME_SIZE_MAX);
    command->shown = secrets_name(command->namespace_name, command->name);
    return COMMAND_DONE;
}

static int fail_unknown(const struct secret_command *command)
{
    struct typo typo = {.typed = command->shown.text};
    for (struct table_job *entry = NULL; (entry = table_next_secret(&command->secrets.table, entry));) {
        const struct table_job_key key = table_job_get_key(entry);
        if (entry->active)
            typo_offer(&typo, secrets_name(key.namespace_name, key.name).text);
    }
    return print_status(COMMAND_NOT_FOUND, "there is no secret named %s; %s", command->shown.text,
                        typo_hint(&typo, "`katydid secret list` shows all secrets").text);
}

static int run(const struct subcommand *subcommand, struct secret_command *command)
{
    struct session *session = &command->session;
    RETURN_IF_ERROR(read_arguments(subcommand, command));
    const char *namespace_name = command->name[0] ? command->namespace_name : NULL;
    // Keeps values out of core dumps, and away from debuggers of the same user.
    if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0)
        return print_failure("cannot disable core dumps: %s", strerror(errno));
    if (subcommand->run == list) {
        RETURN_IF_ERROR(session_open(command->line, session));
    } else {
        RETURN_IF_ERROR(session_open_signing(command->line, session));
        RETURN_IF_ERROR(sign_check(&session->signer, SCOPE_DEFINE, namespace_name, NULL));
    }
    char named[NAME_JOB_SIZE] = "";
    if (namespace_name)
        name_join_job(namespace_name, command->name, named);
    RETURN_IF_ERROR(secrets_load_with(session, named, &command->secrets));
    if (namespace_name)
        command->entry = table_find_secret(&command->secrets.table, namespace_name, command->name);
    const bool may_be_absent =
        subcommand->run == secret_set || (subcommand->run == remove_secret && is_withheld(command));
    if (namespace_name && !may_be_absent && !(command->entry && command->entry->active))
        return fail_unknown(command);
    return subcommand->run(command);
}

int commands_secret(const struct command_line *line)
{
    for (size_t i = 0; i < COUNT_OF(SUBCOMMANDS); i++) {
        if (strcmp(command_line_argument(line, 0), SUBCOMMANDS[i].name) != 0)
            continue;
        struct secret_command command = {.line = line};
        const int status = run(&SUBCOMMANDS[i], &command);
        secrets_deinit(&command.secrets);
        session_close(&command.session);
        return status;
    }
    return print_usage("unknown subcommand; expected secret set, list, rm or sync");
}
