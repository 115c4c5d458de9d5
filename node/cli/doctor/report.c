#include "node/cli/doctor/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/output/arena_text.h"
#include "node/cli/output/result.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/cli/output/wrap.h"
#include "proto/base/text.h"

enum {
    WIDTH = 80, // lines are wrapped at this width even in a pipe, because reports get pasted into mail
    TEXT_SIZE = 1024,
};

struct report_entry { // a stored finding; absent strings are ""
    const char *kind;
    bool needs_action;
    const char *job, *on, *quote, *text, *command;
};

static const char *copy(struct report *report, const char *text)
{
    return arena_text(&report->arena, bytes_of_text(text ? text : ""));
}

void report_add(struct report *report, const struct report_finding *finding, const char *format, ...)
{
    char text[TEXT_SIZE];
    FORMAT_TEXT(text, format);
    *APPEND(report->entries, report->count, report->capacity) =
        (struct report_entry){.kind = finding->kind,
                              .needs_action = finding->needs_action,
                              .job = copy(report, finding->job),
                              .on = copy(report, finding->on),
                              .quote = copy(report, finding->quote),
                              .text = copy(report, text)};
    report_advise(report, REASON_ADVICE_SEE_STATUS);
}

static void set_command(struct report *report, const char *command)
{
    assert(report->count);
    struct report_entry *entry = &report->entries[report->count - 1];
    if (report->directory && !entry->on[0] && text_starts_with(command, "katydid "))
        entry->command = arena_text_format(&report->arena, "%s --dir %s", command,
                                           arena_text_quote(&report->arena, report->directory));
    else
        entry->command = copy(report, command);
}

void report_add_advice(struct report *report, const char *advice)
{
    set_command(report, reason_advice_command(advice).text);
    struct report_entry *entry = &report->entries[report->count - 1];
    const struct reason_text words = reason_text_brief(advice, NULL);
    if (words.text[0])
        entry->text = arena_text_format(&report->arena, "%s; %s", entry->text, words.text);
}

bool report_take_command(struct report *report, const char *reason, const char *job)
{
    const struct reason_command command = reason_command(reason, name_short_job(job));
    if (command.text[0])
        set_command(report, command.text);
    return command.text[0];
}

static void add_once(struct report *report, struct report_texts *texts, const char *text)
{
    for (size_t i = 0; i < texts->count; i++)
        if (strcmp(texts->items[i], text) == 0)
            return;
    *APPEND(texts->items, texts->count, texts->capacity) = copy(report, text);
}

void report_ok(struct report *report, const char *format, ...)
{
    char text[TEXT_SIZE];
    FORMAT_TEXT(text, format);
    add_once(report, &report->passed, text);
}

void report_skipped(struct report *report, const char *format, ...)
{
    char text[TEXT_SIZE];
    FORMAT_TEXT(text, format);
    add_once(report, &report->skipped, text);
}

bool report_has_kind(const struct report *report, const char *kind)
{
    for (size_t i = 0; i < report->count; i++)
        if (strcmp(report->entries[i].kind, kind) == 0)
            return true;
    return false;
}

size_t report_count_urgent(const struct report *report, const char *job)
{
    size_t count = 0;
    for (size_t i = 0; i < report->count; i++)
        count += report->entries[i].needs_action && (!job || strcmp(report->entries[i].job, job) == 0);
    return count;
}

// ---- text output ----

static void print_wrapped(const char *text, size_t column, size_t indent)
{
    wrap_print(text, (struct wrap){column, indent, MIN_OF(terminal_columns(stdout), (size_t)WIDTH)}, stdout);
    putchar('\n');
}

// Prints one finding. Its command is never wrapped, and the node to run it on is appended as a shell comment,
// so the line can be pasted.
static void print_entry(const struct report_entry *entry)
{
    enum terminal_colour colour =
        entry->needs_action && terminal_has_colour(stdout) ? TERMINAL_RED : TERMINAL_PLAIN;
    printf("%s%c%s ", terminal_start(colour), entry->needs_action ? '!' : '-', terminal_reset(colour));
    print_wrapped(entry->text, 2, 2);
    if (entry->quote[0])
        print_wrapped(entry->quote, (size_t)printf("    > "), 6);
    print_line("    $ %s%s%s", entry->command, entry->on[0] ? "   # on " : "", entry->on);
}

static void print_entries(const struct report *report, bool needs_action)
{
    size_t printed = 0;
    for (size_t i = 0; i < report->count; i++) {
        if (report->entries[i].needs_action != needs_action)
            continue;
        fputs(printed++ ? "" : "\n", stdout);
        print_entry(&report->entries[i]);
    }
}

static void print_texts(const char *title, const struct report_texts *texts)
{
    CLEANUP(buffer_deinit) struct buffer line = {0};
    for (size_t i = 0; i < texts->count; i++)
        buffer_add_format(&line, "%s%s", i ? "; " : title, texts->items[i]);
    buffer_add_u8(&line, 0);
    if (texts->count)
        print_wrapped((const char *)line.data, 0, 2);
}

void report_print(const struct report *report, const char *subject, const char *since)
{
    const size_t needs = report_count_urgent(report, NULL);
    AUTO_FREE char *head =
        print_new("%s, since %s: %s need%s attention", subject, since,
                  needs ? print_count(needs, "problem").text : "nothing", needs > 1 ? "" : "s");
    print_wrapped(head, 0, 2);
    print_entries(report, true);
    print_entries(report, false);
    putchar('\n');
    print_texts("ok: ", &report->passed);
    print_texts("not checked: ", &report->skipped);
}

// ---- JSON output ----

static json_t *texts_document(const struct report_texts *texts)
{
    json_t *list = json_array();
    for (size_t i = 0; i < texts->count; i++)
        json_array_append_new(list, document_text(texts->items[i]));
    return list;
}

static json_t *entry_document(const struct report_entry *entry)
{
    return json_pack("{s:s, s:b, s:o, s:o, s:o, s:o, s:o}", "kind", entry->kind, "needs_person",
                     entry->needs_action, "job", document_text_or_null(name_short_job(entry->job)), "text",
                     document_text(entry->text), "last_line", document_text_or_null(entry->quote), "command",
                     document_text(entry->command), "on", document_text_or_null(entry->on));
}

json_t *report_document(const struct report *report, int64_t since_ms)
{
    json_t *findings = json_array();
    for (size_t i = 0; i < report->count; i++)
        json_array_append_new(findings, entry_document(&report->entries[i]));
    return json_pack("{s:b, s:o, s:o, s:o, s:o}", "needs_person", report_count_urgent(report, NULL) > 0,
                     "since", document_time(since_ms), "findings", findings, "well",
                     texts_document(&report->passed), "not_looked_at", texts_document(&report->skipped));
}

void report_deinit(struct report *report)
{
    free(report->entries);
    free(report->passed.items);
    free(report->skipped.items);
    arena_deinit(&report->arena);
}
