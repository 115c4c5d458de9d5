#include "node/core/query/pending_answer.h"

#include "node/core/event.h"
#include "node/core/state/outbox.h"
#include "node/core/state/self.h"
#include "node/ledger/history_page.h"
#include "proto/base/sorted_array.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void answer_free(struct answer *answer)
{
    history_deinit(&answer->history);
    history_page_free(answer->page);
    for (size_t i = 0; i < answer->line_count; i++) {
        free(answer->lines[i].what);
        free(answer->lines[i].job);
    }
    free(answer->lines);
    for (size_t i = 0; i < answer->put_count; i++)
        free((char *)(uintptr_t)answer->puts[i].text);
    free(answer->puts);
    for (size_t i = 0; i < answer->segment_count; i++)
        buffer_deinit(&answer->segments[i].data);
    free(answer->segments);
    free(answer->unreachable);
    free(answer->live);
    free(answer->metrics.sources);
    free(answer->metrics.statuses);
    if (answer->list) {
        heap_deinit(&answer->list->soonest);
        free(answer->list->owners);
    }
    free(answer->list);
    free(answer);
}

void answers_deinit(struct answers *answers)
{
    for (size_t i = 0; i < answers->count; i++)
        answer_free(answers->items[i]);
    free(answers->items);
    free(answers->peers);
    subscriptions_deinit(&answers->watch);
    *answers = (struct answers){0};
}

struct answer *answer_new(struct answers *answers, uint64_t client, const struct control_request *request)
{
    struct answer *answer = base_alloc(1, sizeof *answer);
    answer->client = client;
    answer->kind = request->kind;
    snprintf(answer->job, sizeof answer->job, "%s", request->job);
    snprintf(answer->run_prefix, sizeof answer->run_prefix, "%s", request->run);
    answer->at_ms = request->at_ms;
    answer->limit = request->limit;
    answer->failed = request->failed;
    answer->duplicates = request->duplicates;
    answer->follow = request->follow;
    answer->local = request->local;
    answer->replicas = request->replicas;
    *APPEND(answers->items, answers->count, answers->capacity) = answer;
    return answer;
}

void answer_end(struct answers *answers, struct answer *answer)
{
    for (size_t i = answers->count; i-- > 0;)
        if (answers->items[i] == answer)
            SORTED_REMOVE(answers->items, answers->count, i);
    for (size_t i = answers->peer_count; answer->query && i-- > 0;)
        if (answers->peers[i].query == answer->query)
            answers->peers[i] = answers->peers[--answers->peer_count];
    answer_free(answer);
}

void answer_reply(struct answers *answers, uint64_t client, struct control_reply *reply)
{
    if (!reply->text)
        reply->text = "";
    outbox_reply(&answers->self->outbox, client, reply);
}

void answer_last(struct answers *answers, uint64_t client, uint32_t exit_status, const char *format, ...)
{
    char text[LIMIT_TEXT_SIZE_MAX];
    FORMAT_TEXT(text, format);
    name_trim(text);
    struct control_reply reply = {
        .kind = CONTROL_REPLY_END, .last = true, .exit_status = exit_status, .text = text, .complete = true};
    answer_reply(answers, client, &reply);
}

void answer_close(struct answers *answers, struct answer *answer, uint32_t exit_status, const char *format,
                  ...)
{
    char text[LIMIT_TEXT_SIZE_MAX];
    FORMAT_TEXT(text, format);
    answer_last(answers, answer->client, exit_status, "%s", text);
    answer_end(answers, answer);
}

void answer_drop_client(struct answers *answers, uint64_t client)
{
    for (size_t i = answers->count; i-- > 0;)
        if (answers->items[i]->client == client && answers->items[i]->stage != ANSWER_LEAVING)
            answer_end(answers, answers->items[i]);
}

bool answer_is_leaving(const struct answers *answers)
{
    for (size_t i = 0; i < answers->count; i++)
        if (answers->items[i]->kind == CONTROL_LEAVE)
            return true;
    return false;
}

bool answer_is_live(const struct answer *answer, const struct run_id *run)
{
    return FIND_BY(answer->live, answer->live_count, run, run) != NULL;
}

struct answer *answer_find(const struct answers *answers, uint64_t query)
{
    for (size_t i = 0; i < answers->count; i++)
        if (answers->items[i]->query == query)
            return answers->items[i];
    return NULL;
}

void answer_unreachable(struct answer *answer, const char *name)
{
    for (size_t i = 0; i < answer->unreachable_count; i++)
        if (strcmp(answer->unreachable[i], name) == 0)
            return;
    answer->unreachable =
        base_resize(answer->unreachable, answer->unreachable_count + 1, sizeof *answer->unreachable);
    snprintf(answer->unreachable[answer->unreachable_count++], NAME_SIZE, "%s", name);
}

bool answer_is_late(const struct answers *answers, uint64_t query)
{
    const struct answer *answer = answer_find(answers, query);
    return !answer || answers->self->now_ms >= answer->deadline_ms;
}

static void finish(struct answers *answers, struct answer *answer, uint32_t exit_status)
{
    const char *names[LIMIT_TARGET_COUNT_MAX];
    size_t count = MIN_OF(answer->unreachable_count, COUNT_OF(names));
    for (size_t i = 0; i < count; i++)
        names[i] = answer->unreachable[i];
    struct control_reply reply = {
        .kind = CONTROL_REPLY_END,
        .last = true,
        .exit_status = exit_status,
        .text =
            answer->is_truncated ? "too many runs in one millisecond to list; query one job at a time" : "",
        .next_ms = answer->next_ms,
        .complete = count == 0 && !answer->is_truncated,
        .unreachable = names,
        .unreachable_count = count};
    answer_reply(answers, answer->client, &reply);
    answer_end(answers, answer);
}

void answer_finish(struct answers *answers, struct answer *answer, uint32_t exit_status)
{
    finish(answers, answer, exit_status == 0 && answer->unreachable_count ? 5 : exit_status);
}

void answer_finish_anyway(struct answers *answers, struct answer *answer)
{
    finish(answers, answer, 0);
}

// Wakes the clients that are waiting for the outcome of the run request with id `cause`. The outcome is read
// from disk in the next step of the event loop, by a query that sees all writes queued before it.
void answer_cause_settled(struct answers *answers, const struct hash *cause)
{
    for (size_t i = 0; !hash_is_zero(cause) && i < answers->count; i++) {
        struct answer *answer = answers->items[i];
        if (answer->stage == ANSWER_WAITING && !answer->query && hash_equal(&answer->cause, cause))
            answer->poll_ms = answers->self->now_ms;
    }
}

// --- logs ---

static void reply_segment(struct answers *answers, struct answer *answer,
                          const struct answer_segment *segment)
{
    struct control_reply reply = {.kind = CONTROL_REPLY_LOG,
                                  .is.log = {.run = answer->run,
                                             .offset = segment->offset,
                                             .stream = segment->stream,
                                             .at_ms = segment->at_ms,
                                             .data = buffer_view(&segment->data)}};
    struct reason_text note;
    // A segment without a stream is a note from katydid itself; convert its stored reason code to text
    if (!segment->stream && segment->data.size) {
        char packed[REASON_SIZE] = "";
        memcpy(packed, segment->data.data, MIN_OF(segment->data.size, sizeof packed - 1));
        note = reason_text(packed);
        reply.is.log.data = bytes_of_text(note.text);
    }
    answer->unread_bytes += segment->data.size;
    answer_reply(answers, answer->client, &reply);
}

// Adds a segment of a run's output to the page being collected. Segments may arrive from several nodes, so
// they are kept sorted by index and duplicates are dropped.
void answer_logs_row(struct answer *answer, const struct event_row *row)
{
    const struct ledger_segment *segment = &row->is.segment;
    size_t at = answer->segment_count;
    if (row->kind != EVENT_ROW_SEGMENT || segment->index < answer->next_segment)
        return;
    while (at > 0 && answer->segments[at - 1].index > segment->index)
        at--;
    if (at > 0 && answer->segments[at - 1].index == segment->index)
        return;
    struct answer_segment *kept =
        SORTED_INSERT(answer->segments, answer->segment_count, answer->segment_capacity, at);
    *kept = (struct answer_segment){.index = segment->index,
                                    .offset = segment->offset,
                                    .at_ms = segment->at_ms,
                                    .stream = segment->stream};
    buffer_add(&kept->data, segment->data.data, segment->data.size);
}

// Sends the client at most one page of the output segments collected from all nodes. Segments beyond that
// page are not sent, because there may be gaps between them: a node that lacks some segments fills its page
// with later ones, and the other nodes have not yet sent those in between.
void answer_reply_page(struct answers *answers, struct answer *answer)
{
    for (size_t i = 0; i < answer->segment_count; i++) {
        if (i < ANSWER_LOGS_PAGE) {
            answer->next_segment = answer->segments[i].index + 1;
            reply_segment(answers, answer, &answer->segments[i]);
        }
        buffer_deinit(&answer->segments[i].data);
    }
    answer->segment_count = 0;
}

void answer_log_grew(struct answers *answers, const struct ledger_segment *segments, size_t count)
{
    for (size_t i = 0; i < answers->count; i++) {
        struct answer *answer = answers->items[i];
        if (answer->stage != ANSWER_FOLLOWING || !run_id_equal(&answer->run, &segments[0].run))
            continue;
        answer->is_behind |= answer->unread_bytes >= ANSWER_LOGS_UNREAD_MAX;
        for (size_t k = 0; !answer->is_behind && k < count; k++) {
            const struct event_row row = {.kind = EVENT_ROW_SEGMENT, .is.segment = segments[k]};
            answer_logs_row(answer, &row);
        }
        answer_reply_page(answers, answer);
    }
}

void answer_run_ended(struct answers *answers, const struct run_id *run)
{
    for (size_t i = answers->count; i-- > 0;) {
        struct answer *answer = answers->items[i];
        if (answer->stage != ANSWER_FOLLOWING || !run_id_equal(&answer->run, run))
            continue;
        // Stop following; if some output is still unsent, it is read from disk before the request ends
        answer->follow = false;
        if (!answer->is_behind)
            answer_close(answers, answer, 0, "%s", "");
    }
}
