#include "tests/fuzz/script_sender.h"

#include "node/core/jobs/causes/member_change_hash.h"
#include "node/ledger/boot_cause.h"
#include "tests/fuzz/runner_fixture.h"

void script_sender_feed(struct script_sender *sender, const struct sim_record *record)
{
    const struct frame frame = {.kind = FRAME_RECORD, .data = buffer_view(&record->envelope)};
    struct record_id id;
    if (sender->deliver(sender->context, &frame))
        (void)!table_add(&sender->table, &sender->runner->verified.authority, frame.data, &id);
}

// Shows the runner the record that causes a start of `definition`, and returns the id of that cause.
static struct hash prove(struct script_sender *sender, const struct sim_record *record,
                         const struct definition *definition, const struct script_action *action)
{
    struct frame frame = {.kind = FRAME_PROOF,
                          .data = buffer_view(&record->envelope),
                          .proof.position = (uint16_t)action->position};
    if (!definition)
        return record->id.hash;
    struct ledger_occurrence downstream = {.incarnation = definition->incarnation,
                                           .schedule_version = definition->schedule_version,
                                           .trigger = (uint16_t)action->trigger};
    name_join_job(definition->namespace_name, definition->name, downstream.job);
    if (!runner_fixture_fill_proof(&frame, downstream))
        return record->id.hash;
    (void)sender->deliver(sender->context, &frame);
    return frame.cause;
}

struct frame_start script_sender_prepare_start(struct script_sender *sender, uint64_t now_ms)
{
    struct script *script = sender->script;
    const struct script_action action = script_read_action(script);
    struct table_job *row = table_find_job(&sender->table, script->namespace_name, script->name);
    const struct sim_record *definition = script_find_record(script, action.definition),
                            *cause = script_find_record(script, action.record);
    const bool exists = row && row->active;
    struct frame_start start = {.trigger = (uint16_t)action.trigger,
                                .targeted = action.targeted && !(uint16_t)action.task,
                                .due_ms = action.due_ms,
                                .cause = MAX_OF((uint8_t)action.cause, FRAME_SCHEDULED),
                                .attempt = (uint16_t)((uint16_t)action.retry + 1),
                                .sent_boottime_ns = now_ms * 1000000,
                                .clock_offset_ms = action.clock_offset_ms,
                                .zone_shift_ms = (int32_t)action.zone_shift_ms};
    if ((uint16_t)action.task)
        start.task =
            (struct spread_task){.number = (uint16_t)action.task, .count = (uint16_t)action.task_count};
    if (definition || exists)
        start.definition = definition ? definition->id.hash : row->active->id.hash;
    if (cause) {
        script_sender_feed(sender, cause); // this may replace the job
        row = table_find_job(&sender->table, script->namespace_name, script->name);
        start.cause_record =
            prove(sender, cause, row && row->active ? table_definition(&sender->table, row) : NULL, &action);
    } else if (start.cause == FRAME_BOOT) {
        start.cause_record = boot_cause(sender->runner->boot, &sender->runner->verified.self);
    } else if (action.change) {
        start.member = (struct frame_member){.change = (uint8_t)action.change,
                                             .node = script->fleet->identities[script->node].id};
        start.cause_record = member_change_cause(&start.member);
    }
    for (size_t i = 0; i < script->record_count; i++)
        if (hash_equal(&script->records[i].id.hash, &start.definition))
            script_sender_feed(sender, &script->records[i]);
    return start;
}
