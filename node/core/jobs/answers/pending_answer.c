#include "node/core/jobs/answers/pending_answer.h"

#include "node/core/event.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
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
    hash_index_deinit(&answer->search.seen);
    hash_index_deinit(&answer->verified);
    free(answer->deferred);
    for (size_t i = 0; i < answer->line_count; i++) {
        free(answer->lines[i].what);
        free(answer->lines[i].job);
    }
    free(answer->lines);
    for (size_t i = 0; i < answer->put_count; i++)
        free((char *)(uintptr_t)answer->puts[i].text);
    free(answer->puts);
    free(answer->records);
    buffer_deinit(&answer->request);
    buffer_deinit(&answer->cause_record);
    output_chain_deinit(&answer->output);
    free(answer->unreachable);
    free(answer->targets.nodes);
    free(answer->targets.workers);
    if (answer->counter) {
        buffer_deinit(&answer->counter->jobs);
        buffer_deinit(&answer->counter->active);
        free(answer->counter->ends);
        free(answer->counter->chunks);
    }
    free(answer->counter);
    free(answer->live);
    free(answer->summaries);
    free(answer->streams);
    free(answer->metrics.sources);
    free(answer->metrics.statuses);
    if (answer->list) {
        heap_deinit(&answer->list->soonest);
        free(answer->list->owners);
    }
    free(answer->list);
    free(answer->batches);
    buffer_deinit(&answer->batch_findings);
    free(answer);
}

void answers_deinit(struct answers *answers)
{
    for (size_t i = 0; i < answers->count; i++)
        answer_free(answers->items[i]);
    free(answers->items);
    for (size_t i = 0; i < answers->peer_count; i++)
        buffer_deinit(&answers->peers[i].request);
    free(answers->peers);
    free(answers->client_topics.items);
    free(answers->node_topics.items);
    free(answers->feed_topics.items);
    subscriptions_deinit(&answers->watch);
    *answers = (struct answers){0};
}

struct answer *answer_new(struct answers *answers, uint64_t client, const struct control_request *request)
{
    struct answer *answer = base_alloc(1, sizeof *answer);
    answer->client = client;
    answer->payer = request->payer;
    answer->began_ms = answers->self->now_ms;
    answer->kind = request->kind;
    snprintf(answer->job, sizeof answer->job, "%s", request->job);
    snprintf(answer->run_prefix, sizeof answer->run_prefix, "%s", request->run);
    answer->at_ms = request->at_ms;
    answer->limit = request->limit;
    answer->failed = request->failed;
    answer->omits_later_rounds = request->omits_later_rounds;
    answer->duplicates = request->duplicates;
    answer->follow = request->follow;
    answer->local = request->local;
    answer->replicas = request->replicas;
    answer->owner_only = request->owner_only;
    answer->folds_last = request->folds_last;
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
            answer_remove_peer(answers, i);
    timer_stop(&answers->self->timers, &answer->timer);
    answer_free(answer);
}

void answer_continue_at(struct answers *answers, struct answer *answer, uint64_t at_ms)
{
    timer_stop(&answers->self->timers, &answer->timer);
    timer_start(&answers->self->timers, &answer->timer, at_ms, answers->on_continue, answers->context);
}

void answer_await_disk(struct answers *answers, struct answer *answer)
{
    enum { FULL_DISK_WAIT_MS = 15000 };
    answer->stage = ANSWER_STORING;
    answer_continue_at(answers, answer, answers->self->now_ms + FULL_DISK_WAIT_MS);
}

void answer_check_peers_by(struct answers *answers, uint64_t at_ms)
{
    timer_start(&answers->self->timers, &answers->peers_timer, at_ms, answers->check_peers, answers->context);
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
    timer_hasten(answers->watch.timers, &answers->watch.timer); // it may have been the last subscriber
    topics_unsubscribe(answers, client, &(struct hash){0});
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

bool answer_is_unreachable(const struct answer *answer, const char *name)
{
    for (size_t i = 0; i < answer->unreachable_count; i++)
        if (strcmp(answer->unreachable[i], name) == 0)
            return true;
    return false;
}

void answer_unreachable(struct answer *answer, const char *name)
{
    if (answer_is_unreachable(answer, name))
        return;
    answer->unreachable =
        base_resize(answer->unreachable, answer->unreachable_count + 1, sizeof *answer->unreachable);
    snprintf(answer->unreachable[answer->unreachable_count++], NAME_SIZE, "%s", name);
}

void answer_begin_query(struct answers *answers, struct answer *answer)
{
    answer->query = ++answers->self->last_id;
    answer->asked_ms = answers->self->now_ms;
    answer->waiting = answer->targets.count = 0;
    answer->targets.may_grow = answer->targets.seeks_workers = answer->is_seeking = false;
    answer->seek = (struct history_seek){0};
    hash_index_deinit(&answer->verified);
}

void answer_remove_peer(struct answers *answers, size_t at)
{
    buffer_deinit(&answers->peers[at].request);
    SORTED_REMOVE(answers->peers, answers->peer_count, at);
    answer_check_peers_by(answers, answers->self->now_ms); // the window has room for another
}

static const char *explain_truncation(const struct answer *answer)
{
    if (!answer->is_truncated)
        return "";
    if (answer->kind == CONTROL_STATUS)
        return "not all batches were checked in time; see `katydid batches`";
    if (answer->kind == CONTROL_QUEUE)
        return "more runs of a restricted key wait for offline nodes than are counted here";
    return answer->kind == CONTROL_WHY
               ? "the event log has too many entries around that time; some are left out"
               : "too many runs in one millisecond to list; query one job at a time";
}

static void finish(struct answers *answers, struct answer *answer, uint32_t exit_status)
{
    const char *names[LIMIT_TARGET_COUNT_MAX];
    size_t count = MIN_OF(answer->unreachable_count, COUNT_OF(names));
    for (size_t i = 0; i < count; i++)
        names[i] = answer->unreachable[i];
    const struct reason end =
        answer->reaches_end ? history_end_reason(&answer->history_end) : (struct reason){0};
    struct control_reply reply = {.kind = CONTROL_REPLY_END,
                                  .last = true,
                                  .exit_status = exit_status,
                                  .text = explain_truncation(answer),
                                  .next_ms = answer->next_ms,
                                  .history_end = end.packed,
                                  .complete = count == 0 && !answer->is_truncated && !answer->is_own_only &&
                                              !answer->targets.unasked_count,
                                  .unasked_count = (uint32_t)answer->targets.unasked_count,
                                  .is_own_only = answer->is_own_only,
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

// --- logs ---

struct log_reader {
    struct answers *answers;
    struct answer *answer;
};

static void reply_piece(void *context, const struct output_chain_piece *piece)
{
    const struct log_reader *reader = context;
    struct control_reply reply = {.kind = CONTROL_REPLY_LOG,
                                  .is.log = {.run = reader->answer->run,
                                             .offset = piece->offset,
                                             .stream = piece->stream,
                                             .is_gap = piece->is_gap,
                                             .at_ms = piece->at_ms,
                                             .data = piece->data}};
    struct reason_text note;
    // A piece without a stream is a note from katydid itself; convert its reason code to text
    if (!piece->stream) {
        char packed[REASON_SIZE] = "";
        memcpy(packed, piece->data.data, MIN_OF(piece->data.size, sizeof packed - 1));
        note = reason_text(packed);
        reply.is.log.data = bytes_of_text(note.text);
    }
    reader->answer->unread_bytes += piece->data.size;
    answer_reply(reader->answers, reader->answer->client, &reply);
}

void answer_logs_row(struct answer *answer, const struct event_row *row)
{
    if (row->kind == EVENT_ROW_SEGMENT && node_id_equal(&row->signer, &answer->executor))
        output_chain_add(&answer->output, &row->is.segment);
}

void answer_reply_page(struct answers *answers, struct answer *answer)
{
    output_chain_read(&answer->output, reply_piece, &(struct log_reader){answers, answer});
}

void answer_finish_logs(struct answers *answers, struct answer *answer)
{
    const struct output_chain *output = &answer->output;
    char text[160];
    output_chain_finish(&answer->output, reply_piece, &(struct log_reader){answers, answer});
    if (!(output->has_gap || output->omitted_bytes || answer->lacks_output) || answer->unreachable_count) {
        answer_finish(answers, answer, 0);
        return;
    }
    unsigned long long missing_bytes = output->missing_bytes;
    if (answer->lacks_output)
        snprintf(text, sizeof text, "%.*s", (int)sizeof text - 1,
                 reason_text(REASON_CONST(OUTPUT_INCOMPLETE)).text);
    else if (!output->next_index && answer->is_own_only)
        snprintf(
            text, sizeof text,
            "this node is a worker and does not store the run's output; ask a peer from `katydid members`");
    else if (!output->next_index)
        snprintf(text, sizeof text,
                 "the run's %llu bytes of output were deleted to free space for newer output", missing_bytes);
    else if (missing_bytes)
        snprintf(text, sizeof text, "the output is incomplete: %llu of its %llu bytes are missing",
                 missing_bytes, (unsigned long long)output->offset);
    else if (!output->has_gap)
        snprintf(text, sizeof text,
                 "the output is incomplete: %llu of its %llu bytes were omitted; --output-limit keeps more",
                 (unsigned long long)output->omitted_bytes, (unsigned long long)output->offset);
    else
        snprintf(text, sizeof text, "the output does not match its signed hash chain");
    answer_reply(
        answers, answer->client,
        &(struct control_reply){.kind = CONTROL_REPLY_END, .last = true, .exit_status = 5, .text = text});
    answer_end(answers, answer);
}

void answer_log_grew(struct answers *answers, const struct ledger_segment *segments, size_t count)
{
    topics_output_changed(answers, &segments[0].run);
    for (size_t i = 0; i < answers->count; i++) {
        struct answer *answer = answers->items[i];
        bool is_following = answer->stage == ANSWER_FOLLOWING;
        // A query that is in progress will not return these segments, so they join its page.
        bool is_querying = answer->stage == ANSWER_SEGMENTS && answer->follow;
        if ((!is_following && !is_querying) || !run_id_equal(&answer->run, &segments[0].run))
            continue;
        answer->is_behind |= is_following && answer->unread_bytes >= ANSWER_LOGS_UNREAD_MAX;
        for (size_t k = 0; !answer->is_behind && k < count; k++)
            output_chain_add(&answer->output, &segments[k]);
        if (is_following)
            answer_reply_page(answers, answer);
    }
}

void answer_run_ended(struct answers *answers, const struct ledger_result *result)
{
    topics_output_changed(answers, &result->run);
    for (size_t i = answers->count; i-- > 0;) {
        struct answer *answer = answers->items[i];
        if (!answer->follow || !run_id_equal(&answer->run, &result->run))
            continue;
        // Stop following; if some output is still unsent, it is read from disk before the request ends
        answer->follow = false;
        answer->has_result = true;
        answer->lacks_output = result->reason && reason_find(result->reason, REASON_OUTPUT_INCOMPLETE);
        output_chain_expect(&answer->output, &result->log, result->output_bytes);
        if (answer->stage == ANSWER_FOLLOWING && !answer->is_behind) {
            answer->unreachable_count = 0; // this node has all of the output
            answer_finish_logs(answers, answer);
        }
    }
}
