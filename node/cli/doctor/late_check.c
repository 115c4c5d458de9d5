#include "node/cli/doctor/late_check.h"

#include <string.h>

#include "node/cli/output/queue_row.h"
#include "node/ledger/run_outcome.h"

enum {
    // `katydid why` returns the event-log entries at least this far around the requested time
    EVENT_WINDOW_MS = 100 * 1000,
    DETECTION_MS = 60 * 1000, // maximum time to detect a dead node
    SLACK_MS = 1000,          // tolerance when matching a late start with the event that caused it
};

// The kinds of event-log entry that can explain a late start. Root causes are listed before their
// consequences.
static const struct {
    enum reason_code code;
    bool is_of_its_node; // True if the entry explains a delay only when the node that ran the job logged it
    // Text of the explanation. The name of the node that logged the entry goes between `before` and `after`.
    // If `after` is NULL, `before` is followed by the condition that the job waited for instead.
    const char *before, *after;
} CAUSES[] = {
    {REASON_LOG_CONDITION_WAIT, false, "it waited for a condition: ", NULL},
    {REASON_LOG_VOTE_WAIT, false, "", " had to wait for a majority of the voters"},
    {REASON_LOG_CLOCK_SET_FORWARD, true, "the clock of ", " was set forward"},
    {REASON_LOG_CLOCK_SET_BACK, true, "the clock of ", " was set back"},
    {REASON_LOG_SLEPT, true, "", " was asleep or stopped, and caught up when it woke"},
    {REASON_LOG_AGENT_STARTED, true, "the agent of ", " was not running, and caught up when it started"},
    {REASON_LOG_EXECUTOR_DIED, false, "its node died, and ", " had to take over"},
    {REASON_LOG_CLOCK_TRUSTED, true, "", " had to wait until it could trust its clock"},
    {REASON_LOG_TOOK_OVER, false, "its owner was offline, and ", " had to take over"},
    {REASON_LOG_FIRST_OWNER, false, "it had no owner yet, and ", " had to take over"},
    {REASON_LOG_CAUGHT_UP, false, "no node could start it in time, and ", " caught up"},
    {REASON_LOG_RETRY, false, "an earlier attempt failed, and ", " retried"},
};

struct cause {
    size_t rank; // index in CAUSES, or COUNT_OF(CAUSES) if no cause was found
    struct print_text text;
};

static void rank_entry(const struct control_run *row, const struct control_log_entry *entry,
                       struct cause *best)
{
    for (size_t i = 0; i < best->rank; i++) {
        if (reason_code(entry->what) != CAUSES[i].code ||
            (CAUSES[i].is_of_its_node && strcmp(entry->node, row->node) != 0))
            continue;
        const struct reason_text condition = reason_text(reason_string(entry->what, "condition").text);
        *best = (struct cause){i, CAUSES[i].after
                                      ? print_format("%s%s%s", CAUSES[i].before, entry->node, CAUSES[i].after)
                                      : print_format("%s%s", CAUSES[i].before, condition.text)};
    }
}

static void scan_event_log(struct doctor_context *doctor, const struct control_run *row, int64_t at_ms,
                           struct cause *best)
{
    const int64_t start_ms = row->started_ms ? row->started_ms : doctor->now_ms;
    struct control_reply reply;
    doctor_send(doctor, &(struct control_request){.kind = CONTROL_WHY, .job = row->job, .at_ms = at_ms});
    while (doctor_next(doctor, CONTROL_REPLY_EVENT_LOG, &reply))
        if (reply.is.log_entry.at_ms >= row->due_ms && reply.is.log_entry.at_ms <= start_ms + SLACK_MS)
            rank_entry(row, &reply.is.log_entry, best);
}

// Only runs with the same target hold each other up. A task waits neither for its own run nor for other
// nodes.
static bool waited_for_previous(const struct job_facts *facts, const struct control_run *row)
{
    for (const struct control_run *before = facts->rows; before < facts->rows + facts->row_count; before++) {
        bool is_running = before->status == LEDGER_OPEN && !row->started_ms;
        if (before != row && node_id_equal(&before->target, &row->target) && before->started_ms &&
            before->due_ms <= row->due_ms &&
            (is_running || (before->ended_ms > row->due_ms && before->ended_ms <= row->started_ms &&
                            row->started_ms - before->ended_ms <= SLACK_MS)))
            return true;
    }
    return false;
}

// Returns the name of a node that went offline shortly before the run was assigned, and so may have delayed
// it. Returns NULL if there is none, or if the run was assigned on time. The event log normally explains such
// a delay, but a node that is the only one left does not log that it took over the job.
static const char *find_dead_node(const struct doctor_context *doctor, const struct control_run *row)
{
    for (size_t i = 0; row->claimed_ms > row->due_ms && i < doctor->member_count; i++) {
        const struct control_member *member = &doctor->members[i];
        const int64_t seen_ms = doctor->now_ms - (int64_t)member->silent_ms;
        if (member->state == CONTROL_DEAD && seen_ms <= row->claimed_ms &&
            seen_ms > row->due_ms - DETECTION_MS)
            return member->name;
    }
    return NULL;
}

static struct print_text find_cause(struct doctor_context *doctor, const struct job_facts *facts,
                                    const struct control_run *row)
{
    struct cause best = {.rank = COUNT_OF(CAUSES)};
    if (waited_for_previous(facts, row))
        return print_format("it waited for its previous run to finish");
    scan_event_log(doctor, row, row->due_ms, &best);
    if (row->started_ms > row->due_ms + EVENT_WINDOW_MS)
        scan_event_log(doctor, row, row->started_ms, &best);
    if (best.rank < COUNT_OF(CAUSES))
        return best.text;
    const char *dead = find_dead_node(doctor, row);
    if (dead)
        return print_format("%s had just gone offline, and %s had to take over", dead, row->node);
    if (row->attempt > 1)
        return print_format("this was attempt %u; the earlier attempts failed", row->attempt);
    return print_format("no cause was recorded; %s",
                        facts->has_rollouts ? "the node may have waited for its turn in a rollout"
                                            : "the machine may have been overloaded");
}

// Reports a run that started late because it waited in a node's queue, and says what it waited for.
static void add_queued(struct doctor_context *doctor, const struct job_facts *facts,
                       const struct control_run *row, const char *head)
{
    const struct report_finding finding = {.kind = "late", .job = facts->job};
    const char *for_group = reason_find(row->reason, REASON_WAITED_FOR_GROUP);
    const char *not_for_slot = for_group ? for_group : reason_find(row->reason, REASON_WAITED_FOR_DISK);
    const char *behind = reason_find(row->reason, REASON_WAITED_BEHIND);
    const char *waited = behind ? behind : reason_find(row->reason, REASON_WAITED_IN_QUEUE);
    if (not_for_slot)
        report_add(&doctor->report, &finding, "%s: it %s", head, reason_text(not_for_slot).text);
    else
        report_add(&doctor->report, &finding, "%s: %s was at capacity%s%s", head, row->node,
                   waited ? "; it " : "", reason_text(waited).text);
    report_advise(&doctor->report, REASON_ADVICE_SEE_TIMELINE, (doctor->now_ms - row->due_ms) / 60000 + 1);
}

static void add_late(struct doctor_context *doctor, const struct job_facts *facts,
                     const struct control_run *row, size_t count)
{
    const int64_t late_ms = run_reply_late_ms(row, doctor->now_ms);
    const struct print_text span = print_duration((late_ms + 500) / 1000 * 1000),
                            due = doctor_time(doctor, row->due_ms);
    AUTO_FREE char *head =
        !row->started_ms ? print_new("%s is %s late at %s", facts->name, span.text, due.text)
        : count > 1
            ? print_new("%s was late %zu times, by up to %s (at %s)", facts->name, count, span.text, due.text)
            : print_new("%s was %s late at %s", facts->name, span.text, due.text);
    if ((int64_t)row->usage.waited_ms * 2 >= late_ms) {
        add_queued(doctor, facts, row, head);
    } else {
        const struct print_text cause = find_cause(doctor, facts, row);
        const struct report_finding finding = {.kind = "late",
                                               .job = facts->job,
                                               .needs_action =
                                                   !row->started_ms && facts->health == HEALTH_OVERDUE};
        report_add(&doctor->report, &finding, "%s: %s", head, cause.text);
        facts_advise_why(facts, doctor, row);
    }
}

// Reports a run whose node went offline before confirming that the run had started. If the node was only cut
// off by a network partition, the run may still have started on time.
static void add_unconfirmed(struct doctor_context *doctor, const struct job_facts *facts,
                            const struct control_run *row)
{
    report_add(&doctor->report, &(struct report_finding){.kind = "late", .job = facts->job},
               "%s may not have started at %s: it was assigned to %s, which has been offline since then",
               facts->name, doctor_time(doctor, row->due_ms).text, row->node);
    facts_advise_why(facts, doctor, row);
}

static void add_waiting(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct control_queue_entry *entry = facts->queued;
    const struct report_finding finding = {
        .kind = "late", .job = facts->job, .needs_action = facts->health == HEALTH_OVERDUE};
    report_add(&doctor->report, &finding, "%s is late on %s%s: %s", facts->name, entry->node,
               entry->group[0] || entry->awaits_votes || reason_code(entry->waits_for)
                   ? ""
                   : ", which is at capacity",
               queue_row_sentence(entry, doctor->now_ms).text);
    report_advise(&doctor->report, entry->awaits_votes ? REASON_ADVICE_SEE_VOTERS : REASON_ADVICE_SEE_QUEUE);
}

// Mentions the job's jitter. This is not a problem, so only `doctor JOB` shows it.
static void add_jitter(struct doctor_context *doctor, const struct job_facts *facts)
{
    if (!doctor->job || !facts->row_count || !facts->rows[0].jitter_ms)
        return;
    report_add(&doctor->report, &(struct report_finding){.kind = "late", .job = facts->job},
               "%s starts %s after its due time because of its jitter setting", facts->name,
               print_duration((int64_t)facts->rows[0].jitter_ms).text);
    report_advise(&doctor->report, REASON_ADVICE_SEE_JOB, facts->name);
}

void late_check_job(struct doctor_context *doctor, const struct job_facts *facts)
{
    const struct control_run *worst = NULL, *unconfirmed = NULL;
    size_t count = 0;
    // Only the run's event log says which condition is false.
    const bool awaits_condition =
        facts->queued && reason_code(facts->queued->waits_for) == REASON_WAITS_FOR_CONDITIONS;
    for (const struct control_run *row = facts->rows; row < facts->rows + facts->row_count; row++) {
        const int64_t late_ms = run_reply_late_ms(row, doctor->now_ms);
        if (late_ms < RUN_LATE_MS || row->due_ms < doctor->since_ms ||
            (facts->queued && !awaits_condition && row->status == LEDGER_OPEN))
            continue;
        if (!row->started_ms && row->node[0] && doctor_is_offline(doctor, row->node)) {
            unconfirmed = row;
            continue;
        }
        count++;
        worst = !worst || late_ms > run_reply_late_ms(worst, doctor->now_ms) ? row : worst;
    }
    if (facts->queued && !(awaits_condition && worst && !worst->started_ms))
        add_waiting(doctor, facts);
    if (unconfirmed)
        add_unconfirmed(doctor, facts, unconfirmed);
    if (worst)
        add_late(doctor, facts, worst, count);
    add_jitter(doctor, facts);
}
