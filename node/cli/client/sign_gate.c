#include "node/cli/client/sign_gate.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "crdt/fair_share.h"
#include "crdt/root_keys.h"
#include "crdt/table_record.h"
#include "node/cli/client/shown_versions.h"
#include "node/cli/client/sign.h"
#include "node/cli/jobfile/job_yaml_export.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/os/file.h"
#include "proto/base/text.h"
#include "proto/record/transient_job.h"

enum { SCREEN_ROW_COUNT = 20, SCROLLBACK_ROW_COUNT = 500, ROW_WIDTH_MAX = 200 };

struct gate_origin gate_origin_of(const struct trust *trust, const struct node_id *signer,
                                  const struct record_id *id, enum permission permission)
{
    const struct authority_log_operator *author = authority_log_find_operator(&trust->log, signer);
    // The agent may be hiding a revocation or a narrower grant that this user has signed.
    const bool is_hidden = seen_get(trust->seen, seen_key_of_id(SEEN_REVOCATION, signer)) ||
                           (author && trust_lacks_grant(trust, author));
    return (struct gate_origin){.author = author ? author->name : "an unknown key",
                                .key = *signer,
                                .id = *id,
                                .is_denied = permission != PERMISSION_GRANTED || is_hidden};
}

static struct hash key_of_pattern(const struct node_id *signer, const struct definition *job,
                                  const char *pattern)
{
    char name[NAME_JOB_SIZE]; // the chunks of a batch count as one
    transient_strip(job->name, name);
    AUTO_FREE char *owner =
        print_new("%s %s/%s", print_hex(signer, sizeof *signer).text, job->namespace_name, name);
    return seen_key(SEEN_PATTERN, owner, pattern);
}

void gate_remember_pattern(const struct trust *trust, const struct node_id *signer,
                           const struct definition *job, const char *pattern)
{
    for (size_t i = 0; i < job->files.collect_count; i++)
        if (strcmp(job->files.collect[i], pattern) == 0)
            seen_raise(trust->seen, key_of_pattern(signer, job, pattern), 1);
}

bool gate_knows_pattern(const struct trust *trust, const struct trust_definition *version,
                        const char *pattern)
{
    return seen_get(trust->seen, key_of_pattern(&version->signer_id, &version->definition, pattern)) != 0;
}

bool gate_is_edit(const struct definition *job)
{
    return job->version > 1 || job->incarnation > 1; // an edit of the highest version begins an incarnation
}

bool gate_is_tainted(const struct authority_log *log, const struct definition *job)
{
    return gate_is_edit(job) && root_keys_find_undoing(log, job->authority_number);
}

struct gate_origin gate_origin_of_job(const struct trust *trust, const struct trust_definition *version)
{
    const struct definition *job = &version->definition;
    struct gate_origin origin = gate_origin_of(trust, &version->signer_id, &version->id, version->permission);
    name_join_job(job->namespace_name, job->name, origin.job);
    snprintf(origin.subject, sizeof origin.subject, "version %llu of %s", (unsigned long long)job->version,
             name_short_job(origin.job));
    origin.attached = job->files.attached;
    origin.is_outdated = shown_outranks(trust, version);
    origin.is_tainted = gate_is_tainted(&trust->log, job);
    origin.is_denied |= origin.is_tainted;
    return origin;
}

void gate_remember_printed(const struct trust *trust, struct bytes record)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    if (!envelope_parse(record, &envelope) &&
        (envelope.kind == ENVELOPE_DEFINITION || envelope.kind == ENVELOPE_DELETE) &&
        !table_record_read(&envelope, &arena, &fields))
        seen_raise(trust->seen, seen_key(SEEN_PRINTED, fields.namespace_name, fields.name), fields.stamp);
}

struct gate_origin gate_origin_of_base(const struct trust *trust, const struct trust_definition *version)
{
    const struct definition *job = &version->definition;
    struct gate_origin origin = gate_origin_of_job(trust, version);
    origin.is_outdated |=
        job->stamp < seen_get(trust->seen, seen_key(SEEN_PRINTED, job->namespace_name, job->name));
    return origin;
}

bool gate_is_adopted(const struct signer *signer, const struct gate_origin *origin)
{
    return signer->operator_ && !node_id_is_zero(&origin->key) &&
           !node_id_equal(&origin->key, &signer->operator_->id);
}

static struct hash key_of_files(const struct content_ref *files)
{
    return seen_key(SEEN_ATTACHED, "", print_hex(&files->hash, HASH_SIZE).text);
}

void gate_remember_files(const struct trust *trust, const struct definition *job)
{
    if (job->files.attached.size_bytes && !transient_is_job(job->name))
        seen_raise(trust->seen, key_of_files(&job->files.attached), 1);
}

static bool keeps_unseen_files(const struct signer *signer, const struct gate_origin *origin,
                               const struct definition *definition)
{
    if (!origin->attached.size_bytes || !content_ref_equal(&origin->attached, &definition->files.attached))
        return false;
    return origin->is_tainted || // the edit may have signed a thief's files unseen
           (gate_is_adopted(signer, origin) &&
            !seen_get(signer->trust->seen, key_of_files(&origin->attached)));
}

// Returns true if another key's job would get a user, nodes, gateways or values that its author may not use.
// That author may have edited it since the user looked.
static bool exceeds_author(const struct signer *signer, const struct gate_origin *origin,
                           const struct definition *definition)
{
    const struct permission_request request = permission_for_definition(definition);
    const struct scope *scope =
        gate_is_adopted(signer, origin) ? permission_find_scope(&signer->trust->log, &origin->key) : NULL;
    return scope && !origin->is_denied &&
           (!permission_is_in_scope(scope, &request) || permission_find_foreign_source(scope, definition) ||
            (scope->labels.count && definition->webhook.gateways));
}

void gate_judge_job(const struct signer *signer, struct gate_origin *origin,
                    const struct definition *definition, bool is_revoking)
{
    origin->is_unproven |= origin->has_namesake && gate_is_adopted(signer, origin);
    origin->is_restricted |= exceeds_author(signer, origin, definition);
    if (keeps_unseen_files(signer, origin, definition) &&
        (is_revoking || origin->is_denied || share_key_is_restricted(&signer->trust->log, &origin->key)))
        origin->unseen = origin->attached;
}

static void warn_of_files(const struct gate_origin *origin, const struct content_ref *files)
{
    print_notice("warning: %s, by %s, has attached files that you may never have seen; to see them, run "
                 "`katydid fetch %s --content %s-%llu`",
                 origin->subject, origin->author, name_short_job(origin->job),
                 print_hex(&files->hash, HASH_SIZE).text, (unsigned long long)files->size_bytes);
}

bool gate_has_doubt(const struct gate_origin *origin)
{
    return origin->is_denied || origin->is_outdated || origin->is_unproven || origin->is_restricted ||
           origin->is_tainted || origin->claim || origin->unseen.size_bytes;
}

bool gate_warn(const struct gate_origin *origin)
{
    if (origin->is_denied && !origin->is_tainted)
        print_notice("warning: %s is by %s, and %s may no longer define it", origin->subject, origin->author,
                     origin->author);
    if (origin->is_outdated)
        print_notice("warning: the agent shows %s, by %s, but you have seen a later one", origin->subject,
                     origin->author);
    if (origin->is_unproven)
        print_notice("warning: the agent chose %s, by %s, which may not be the one that you mean",
                     origin->subject, origin->author);
    if (origin->is_tainted)
        print_notice("warning: %s, by %s, may hold changes by the thief of the root key", origin->subject,
                     origin->author);
    if (origin->claim)
        print_notice("warning: only the agent says that %s", origin->claim);
    if (origin->is_restricted)
        print_notice("warning: %s is by %s, whose limits and revocation would no longer apply to it",
                     origin->subject, origin->author);
    if (origin->unseen.size_bytes)
        warn_of_files(origin, &origin->unseen);
    return gate_has_doubt(origin);
}

bool gate_is_accepted(const struct command_line *line, const struct gate_origin *origin)
{
    const struct print_text id = print_hex(&origin->id, sizeof origin->id);
    const char *typed;
    for (size_t i = 0; (typed = command_line_find_nth(line, "accept", i)); i++)
        if (strcmp(typed, "all") == 0 ||
            (strlen(typed) >= GATE_DIGIT_COUNT_MIN && text_starts_with(id.text, typed)))
            return true;
    return origin->is_named;
}

// Returns about how many rows of the terminal the text takes.
static size_t count_rows(struct bytes text)
{
    const size_t width = MIN_OF(terminal_columns(stderr), (size_t)ROW_WIDTH_MAX);
    size_t count = 0;
    for (size_t at = 0, column = 0; at < text.size; at++) {
        column = text.data[at] == '\n' ? width : column + (text.data[at] == '\t' ? 8 : 1);
        count += column >= width;
        column = column >= width ? 0 : column;
    }
    return count;
}

// Its author can pad the content until its start has left the screen, so the warnings follow it too. Nobody
// is asked about more than a terminal keeps.
static bool confirm(const struct signer *signer, const struct gate_origin *origin, struct bytes content)
{
    CLEANUP(buffer_deinit) struct buffer escaped = {0};
    if (!gate_warn(origin) && !gate_is_adopted(signer, origin))
        return true;
    if (gate_is_adopted(signer, origin))
        print_notice("taking over from %s, by %s%s", origin->subject, origin->author,
                     content.size ? "; your key signs this:" : "");
    terminal_escape(content, TERMINAL_MANY_LINES, &escaped);
    if (escaped.size)
        fwrite(escaped.data, 1, escaped.size, stderr);
    const size_t row_count = count_rows(buffer_view(&escaped));
    if (row_count > SCREEN_ROW_COUNT) {
        print_notice("those are %zu lines of %s, by %s; %s", row_count, origin->subject, origin->author,
                     row_count > SCROLLBACK_ROW_COUNT ? "to read them all, add `2>&1 | less`"
                                                      : "scroll up to read them all");
        (void)gate_warn(origin);
    }
    return !gate_has_doubt(origin) || command_line_has(signer->line, "dry-run") ||
           gate_is_accepted(signer->line, origin) ||
           (row_count <= SCROLLBACK_ROW_COUNT && gate_ask("sign this with your key?"));
}

int gate_pass(const struct signer *signer, const struct gate_origin *origin, struct bytes content)
{
    if (confirm(signer, origin, content))
        return COMMAND_DONE;
    return print_failure(
        "%s was not signed again; if it is what you want, pass --accept %s on the command line",
        origin->subject, print_hex(&origin->id, GATE_DIGIT_COUNT_MIN / 2).text);
}

int gate_pass_job(const struct signer *signer, const struct gate_origin *base,
                  const struct definition *definition)
{
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct gate_origin judged = *base, *origin = &judged;
    gate_judge_job(signer, origin, definition, false);
    if (!origin->unseen.size_bytes && keeps_unseen_files(signer, origin, definition))
        warn_of_files(origin, &origin->attached);
    if (!gate_has_doubt(origin) && !gate_is_adopted(signer, origin))
        return COMMAND_DONE;
    char name[NAME_JOB_SIZE];
    name_join_job(definition->namespace_name, definition->name, name);
    job_yaml_print_for_review(definition, name_short_job(name), &(size_t){0}, &text);
    if (definition->binary_input.size) { // it may be a script
        buffer_add_text(&text, "    # that data: ");
        terminal_escape(definition->binary_input, TERMINAL_ONE_LINE, &text);
        buffer_add_text(&text, "\n");
    }
    for (size_t i = 0; i < definition->batch.count; i++) {
        const struct task_list_item *task = &definition->batch.items[i];
        const char *words[TASK_LIST_ARGUMENT_COUNT_MAX];
        const size_t count = task_list_split(task, words);
        AUTO_FREE char *arguments = print_commas(words, count);
        buffer_add_format(&text, "    # task %u: ", task->number);
        terminal_escape(bytes_of_text(arguments), TERMINAL_ONE_LINE, &text);
        buffer_add_text(&text, "\n");
    }
    if (definition->webhook.gateways && origin->is_tainted)
        buffer_add_text(&text, "    # the thief may know its URL; `katydid hook rotate` replaces it\n");
    else if (definition->webhook.gateways && gate_is_adopted(signer, origin))
        buffer_add_format(
            &text, "    # a URL that %s knows outlasts `key revoke`; `katydid hook rotate` replaces it\n",
            origin->author);
    return gate_pass(signer, origin, buffer_view(&text));
}

bool gate_ask(const char *question)
{
    char answer[16] = "";
    // Standard input may carry a job file or a secret.
    CLEANUP(file_close_fd)
    int terminal = isatty(STDIN_FILENO) ? dup(STDIN_FILENO) : open("/dev/tty", O_RDONLY | O_CLOEXEC);
    if (terminal < 0 || !isatty(STDERR_FILENO))
        return false;
    tcflush(terminal, TCIFLUSH); // what was typed before the question is no answer
    fprintf(stderr, "%s [y/N] ", question);
    return read(terminal, answer, sizeof answer - 1) > 0 &&
           (strcmp(answer, "y\n") == 0 || strcmp(answer, "yes\n") == 0);
}
