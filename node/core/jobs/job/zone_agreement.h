// zone_agreement.h - compares the nodes' rules for the time zones that jobs use, and decides which count.
//
// Each node announces a summary of its rules for each such zone: the current UTC offset and its next four
// changes (proto/record/member_records.h). Release names and the past are not compared, so releases that
// differ only in other zones, or in history, agree.
//
// If online nodes disagree, the rules of the most nodes count, and in a tie those of the newest release. A
// fleet therefore follows new rules once half of it has them, and one node cannot attract jobs by announcing
// rules of its own. Nodes with the rules that count rank first as owners (job/owner_ranking.h). An owner
// schedules by its own rules; job/local_due_times.h keeps that safe when it has the others.
//
// A job on every node has no single owner. Each node takes its due times from the rules that count, so that
// the tasks of one local time form one run, and the runs that depend on them have the same cause everywhere.
#ifndef NODE_CORE_JOBS_JOB_ZONE_AGREEMENT_H
#define NODE_CORE_JOBS_JOB_ZONE_AGREEMENT_H

#include <stdint.h>

struct job;
struct jobs;
struct member_zones;
struct zone;
struct zones_item;

enum { ZONE_AGREEMENT_RETRY_MS = 250 }; // how often to ask zone_agreement_is_awaited()

// Has the rules compared again within a second. Call when the members or the zones in use have changed.
void zone_agreement_recheck(struct jobs *jobs);
// Announces and compares the rules of a zone that was just loaded. `old` is the data that it replaces, or
// NULL.
void zone_agreement_loaded(struct jobs *jobs, struct zones_item *item, const struct zone *old);
// Passes what is known about other rules to the job's triggers. Call after compiling them.
void zone_agreement_apply(struct jobs *jobs, struct job *job);

// Returns the rules that count for the job's zone if the nodes disagree on it, otherwise 0.
uint64_t zone_agreement_rules(const struct jobs *jobs, const struct job *job);
// Returns true if the job runs on every node, and this node has yet to learn which rules count after its
// start. Until then it cannot tell which due times it has missed.
bool zone_agreement_is_awaited(const struct jobs *jobs, const struct job *job);
// Returns the longest that a task of any job waits for its local time on a node with later rules.
int64_t zone_agreement_delay_ms(const struct jobs *jobs);
// Returns true if a node announces other rules for the job's zone than `rules`, which may be 0 for any.
bool zone_agreement_deviates(const struct job *job, const struct member_zones *zones, uint64_t rules);
// Returns true if, by the rules that a node announces, the job's local times come later than by ours.
bool zone_agreement_is_later(const struct jobs *jobs, const struct job *job,
                             const struct member_zones *zones);

#endif
