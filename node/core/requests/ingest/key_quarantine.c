#include "node/core/requests/ingest/key_quarantine.h"

#include "crdt/authority_log.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "node/core/fleet/transport/net.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "node/core/requests/ingest/ingest.h"

enum { LIFT_DELAY_MS = 5000 }; // leaves time to answer the operator and to pass the change of keys on

static void lift(void *context, struct timeout *timer)
{
    (void)timer;
    ingest_reload(context, EFFECT_INFO, "reviewing the quarantine of keys");
}

void key_quarantine_begin(struct ingest *ingest)
{
    struct self *self = ingest->self;
    if (self->quarantine.is_decided)
        return;
    quarantine_decide(&self->quarantine, &self->authority);
    if (self->quarantine.holds_all_keys) // first, because the names may not fit
        jobs_announce_quarantine(ingest->jobs, (struct node_id){}.b);
    for (size_t i = 0; i < self->quarantine.key_count; i++) {
        const struct quarantine_key *key = &self->quarantine.keys[i];
        const uint64_t term_ms = quarantine_term_ms(&self->quarantine, &self->authority, key);
        if (!term_ms)
            continue;
        jobs_announce_quarantine(ingest->jobs, key->id.b);
        event_log_announce(self, EFFECT_ERROR, NULL, NULL,
                           jobs_explain_key_quarantine(ingest->jobs, &self->id, &key->id).packed);
        timer_start(&ingest->net->timers, &ingest->quarantine_timer, self->now_ms + term_ms, lift, ingest);
    }
}

void key_quarantine_on_key_change(struct ingest *ingest)
{
    struct self *self = ingest->self;
    if (!self->quarantine.is_decided)
        self->quarantine.authority_number = authority_log_get_head(&self->authority).number;
    if (timer_is_running(&ingest->quarantine_timer))
        timer_start(&ingest->net->timers, &ingest->quarantine_timer, self->now_ms + LIFT_DELAY_MS, lift,
                    ingest);
}

const char *key_quarantine_find_refusal(const struct self *self, const struct node_id *signer)
{
    const struct quarantine_held_key *held = quarantine_find_held(&self->quarantine, signer);
    return held && held->is_refused ? "this node has crashed or hung on the records of this key in spite of "
                                      "its quarantine, and takes no more of them; see `katydid status`"
                                    : NULL;
}
