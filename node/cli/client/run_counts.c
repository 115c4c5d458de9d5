#include "node/cli/client/run_counts.h"

struct run_counts run_counts_fetch(struct client *client, int64_t since_ms,
                                   void (*on_troubled)(void *context, const char *job), void *context)
{
    struct run_counts counts = {0};
    struct control_reply reply;
    int64_t uncounted = 0;
    client_send(client, &(struct control_request){
                            .kind = CONTROL_COUNTS, .since_ms = since_ms, .failed = on_troubled != NULL});
    while (client_next(client, CONTROL_REPLY_TALLY, &reply)) {
        const struct control_tally *tally = &reply.is.tally;
        uncounted += (int64_t)tally->job_count - tally->match_count;
        counts.duplicate_count += tally->duplicate_count;
        counts.pruned_count += tally->pruned_count;
        for (size_t i = 0; i < tally->status_count; i++)
            counts.by_status[i] += tally->run_counts[i];
        for (size_t i = 0; on_troubled && i < tally->troubled_count; i++)
            on_troubled(context, tally->troubled[i]);
    }
    counts.is_complete = uncounted <= 0 && client->end.exit_status == COMMAND_DONE;
    return counts;
}
