// api.h - requests of the command line, and the answers that take more than one step.
//
// A request that memory can answer is answered at once. One that needs the disk (or other nodes)
// lives as a struct answer (client/answer.h) until its rows are in, its client is gone, or what it waits for
// happened. What a request may hold and how it is answered is in proto/control.h.
#ifndef NODE_CORE_API_API_H
#define NODE_CORE_API_API_H

#include "node/core/calendar/text/trigger_text.h"
#include "proto/control.h"

struct answer;
struct directory_node;
struct event_row;
struct event_story;
struct history;
struct history_due;
struct history_run;
struct job;
struct message_latest;
struct message_list;
struct message_metrics;
struct owner_rank;

struct api {
    struct self *self;
    struct fleet *fleet;
    struct net *net;
    struct jobs *jobs;
    struct ledger *ledger;
    struct answers *answers;
    struct runs *runs;
    struct intake *intake;
};

// The last reply to who named a job ("namespace/name") or a node that there is not: says which may be meant.
void api_refuse_job(struct api *api, uint64_t client, const char *name);
// One id for each of the request's names. False: there is no such node, and it was refused.
bool api_find_nodes(struct api *api, uint64_t client, const struct control_request *request,
                    struct node_id *out) WARN_UNUSED;

// Sends one signed record to the client, as one reply of several.
void api_reply_record(struct api *api, uint64_t client, struct bytes envelope);

void api_request(struct api *api, uint64_t client, const struct control_request *request);
void api_drained(struct api *api, uint64_t client); // it has read all that was said
void api_tick(struct api *api);                     // after every event: asks again where it is time
void api_settled(struct api *api);                  // more writes are durable
void api_broken(struct api *api);                   // no more will be

// What is said to the question `query`, by this disk or by other nodes. Nothing happens when nobody waits for
// it any more. `source` is whose disk the row is from.
void api_row(struct api *api, uint64_t query, const struct event_row *row, const struct node_id *source);
void api_latest(struct api *api, uint64_t query, const struct message_latest *latest);
void api_rows_done(struct api *api, uint64_t query, bool failed);         // this disk has said all
void api_peer_done(struct api *api, uint64_t query, const char *in_vain); // a name: it did not answer
// Asks who sees to the jobs how they went last.
void api_ask_latest(struct api *api, struct answer *answer);

// --- one kind of request each ---
//
// The function with the name of the request begins the answer. Those with `answer` go on with it: _done when
// all that were asked have said what they know, the others when it is time to look again.

// api_status.c
void api_status(struct api *api, uint64_t client, const struct control_request *request);
void api_status_done(struct api *api, struct answer *answer);
void api_members(struct api *api, uint64_t client, const struct control_request *request);
void api_member_reply(struct api *api, uint64_t client, const struct directory_node *node);
void api_clock_trust(struct api *api, uint64_t client, const struct control_request *request);
void api_clock_trusted(struct api *api, struct answer *answer); // that is durable

// api_backup.c
void api_backup(struct api *api, uint64_t client, const struct control_request *request);
void api_backup_row(struct api *api, struct answer *answer, const struct event_row *row);
void api_backup_done(struct api *api, struct answer *answer);

// api_jobs.c
void api_jobs(struct api *api, uint64_t client, const struct control_request *request);
void api_job(struct api *api, uint64_t client, const struct control_request *request);
void api_job_done(struct api *api, struct answer *answer);
void api_owner(struct api *api, uint64_t client, const struct control_request *request);
struct api_job_state {   // as this node knows it, and whoever sees to the job told just now
    const char *trouble; // NULL: none
    bool is_paused, needs_person;
};
struct api_job_state api_job_state(const struct api *api, const struct job *job);
int64_t api_job_next_ms(const struct api *api, const struct job *job); // 0: none is known
// One line of a list each.
void api_job_reply(struct api *api, uint64_t client, const struct job *job);
void api_job_changed_reply(struct api *api, uint64_t client, const char *name); // ranks nothing
void api_owner_reply(struct api *api, uint64_t client, const struct job *job, const struct owner_rank *rank);

// api_list.c: those among all jobs that somebody looks for.
void api_list_jobs(struct api *api, uint64_t client, const struct control_request *request);
void api_list_heirs(struct api *api, uint64_t client, const struct control_request *request);
void api_list_more(struct api *api, struct answer *answer);

// api_look.c
void api_look(struct api *api, uint64_t client, const struct control_request *request);
// Forwards a node's preflight result to the client. An empty `problem` is not forwarded.
void api_look_told(struct api *api, const struct answer *answer, const char *problem,
                   const struct node_id *from);
void api_look_done(struct api *api, struct answer *answer);

// api_runs.c
void api_runs(struct api *api, uint64_t client, const struct control_request *request);
void api_runs_done(struct api *api, struct answer *answer);
void api_wait(struct api *api, uint64_t client, const struct control_request *request);
void api_wait_done(struct api *api, struct answer *answer);
void api_look_again(struct api *api, struct answer *answer); // what became of the order it waits for
// A row for people of what is gathered about one due time.
// `trigger_text`: room for the words of its trigger, which the row points to.
struct control_run api_run_row(struct api *api, const struct history_due *due,
                               char trigger_text[TRIGGER_TEXT_SIZE]);
// A row for each part of a whole, among what was gathered and sorted.
void api_reply_parts(struct api *api, const struct answer *answer, const struct history_due *whole);
// Afterwards each due time that was gathered is told once, with the verdict of the stretch it lay in.
void api_part_history(const struct api *api, struct answer *answer);
// The same; and what is not of the time from after `after_ms` to `until_ms` goes, as far as it has a due
// time.
void api_clip_history(const struct api *api, struct history *gather, int64_t after_ms, int64_t until_ms);
void api_sort_history(struct api *api, const struct answer *answer,
                      struct history *gather); // and notes what runs now
// The rows of a due time that was gathered and sorted. False: it is not what the client wants.
bool api_reply_if_asked(struct api *api, const struct answer *answer, const struct history_due *due);

// api_window.c: runs and story lines of a window of time, page by page.
void api_window(struct api *api, struct answer *answer, const struct control_request *request);
void api_window_done(struct api *api, struct answer *answer);
void api_window_more(struct api *api, struct answer *answer);
void api_story(struct api *api, uint64_t client, const struct control_request *request);
void api_story_row(struct answer *answer, const struct event_story *story);
void api_story_done(struct api *api, struct answer *answer);

// api_logs.c
// Of what was gathered, the run whose id begins as asked, and its due time; NULL: none.
const struct history_due *api_find_run(const struct answer *answer, const struct history_run **ret_run);
void api_logs(struct api *api, uint64_t client, const struct control_request *request);
void api_logs_more(struct api *api, struct answer *answer);
void api_logs_done(struct api *api, struct answer *answer);

// api_queue.c
void api_queue(struct api *api, uint64_t client, const struct control_request *request);
// Forwards a node's queue to the client.
void api_queue_told(struct api *api, const struct answer *answer, const struct message_list *replies,
                    const struct node_id *from);
void api_queue_done(struct api *api, struct answer *answer);

// api_watch.c
void api_watch(struct api *api, uint64_t client, const struct control_request *request);
// Handle MESSAGE_WATCH and MESSAGE_WATCH_EVENTS. Both return false if the message is malformed.
bool api_watch_subscribe(struct api *api, const struct node_id *from, struct bytes body);
bool api_watch_receive(struct api *api, const struct node_id *from, struct bytes body);
void api_watch_told(struct api *api, const struct message_list *notes, const struct node_id *from);
void api_watch_record(struct api *api, struct bytes record); // a person has given it here
void api_watch_tick(struct api *api);                        // at the end of every step
uint64_t api_watch_deadline_ms(const struct api *api);       // UINT64_MAX: nothing waits to be told

// api_metrics.c
void api_metrics(struct api *api, uint64_t client, const struct control_request *request);
void api_metrics_more(struct api *api, struct answer *answer);
// Merges one page of a node's metrics into the answer.
void api_metrics_told(struct api *api, struct answer *answer, const struct message_metrics *page,
                      const struct node_id *from);
void api_metrics_list(struct api *api, struct answer *answer);

// api_why.c
void api_why(struct api *api, uint64_t client, const struct control_request *request);
void api_why_row(struct answer *answer, const struct event_row *row); // a line of the story
void api_why_done(struct api *api, struct answer *answer);

// api_put.c: what people and programs give. Answered when it is durable.
void api_put(struct api *api, uint64_t client, const struct control_request *request);
void api_put_done(struct api *api, struct answer *answer);
void api_emit(struct api *api, uint64_t client, const struct control_request *request);

// api_signed.c: records as they are.
void api_authority(struct api *api, uint64_t client, const struct control_request *request);
void api_signed(struct api *api, uint64_t client, const struct control_request *request);
void api_invites(struct api *api, uint64_t client, const struct control_request *request);

// api_leave.c: this node takes no more work, or goes for good. It leaves once others have met it, and have
// what only it keeps.
void api_drain(struct api *api, uint64_t client, const struct control_request *request);
void api_drain_more(struct api *api, struct answer *answer);
void api_leave(struct api *api, uint64_t client, const struct control_request *request);
void api_leave_met(struct api *api, struct answer *answer);
void api_leave_handed_over(struct api *api, struct answer *answer);
void api_leave_more(struct api *api, struct answer *answer); // the word of it has spread

// api_rejoin.c: a person says where others are.
void api_rejoin(struct api *api, uint64_t client, const struct control_request *request);
void api_rejoin_more(struct api *api, struct answer *answer);

#endif
