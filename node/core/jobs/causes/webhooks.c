#include "node/core/jobs/causes/webhooks.h"

#include "crdt/directory_node.h"
#include "crdt/table_job_merge.h"
#include "node/core/fleet/membership/fleet_membership.h"
#include "node/core/fleet/state/runner_feed.h"
#include "node/core/fleet/state/self.h"
#include "node/core/jobs/causes/trigger_sources.h"
#include "node/core/jobs/job/event_log.h"
#include "node/core/jobs/job/jobs.h"
#include "proto/base/backoff.h"
#include "proto/base/sorted_array.h"
#include "proto/base/time_units.h"
#include "proto/local/runner_frame.h"
#include "proto/record/features.h"
#include "proto/record/parameters.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LIFETIME_MS = HOUR_MS,              // of a request that travels as an ordinary event, for nodes of 1.0
    ROUND_BYTES_MAX = 32 * 1024 * 1024, // of all keys: half of what the link to the runner queues
    SECRET_ROUND_MS = 250,              // between two rounds of requests to the runner
    LOG_INTERVAL_MS_MIN = 1000,
    LOG_INTERVAL_MS_MAX = HOUR_MS / 4
};

const struct webhook_response webhook_responses[] = {
    [WEBHOOK_ACCEPTED] = {202, "accepted", "the event is stored"},
    [WEBHOOK_DUPLICATE] =
        {200, "duplicate",
         "this delivery id or signature was accepted before; `katydid retry` repeats its run"},
    [WEBHOOK_WRONG_TOKEN] =
        {404, "wrong_token",
         "wrong token, or no such webhook; use the URL from `katydid hook add` or `hook rotate`"},
    [WEBHOOK_WRONG_METHOD] = {405, "wrong_method", "a webhook accepts only POST, and GET with --allow-get"},
    [WEBHOOK_FILTERED] = {200, "filtered",
                          "the request does not match the webhook's filter, and starts nothing"},
    [WEBHOOK_WRONG_SIGNATURE] = {403, "wrong_signature",
                                 "the signature is missing or wrong; give the sender the webhook's secret"},
    [WEBHOOK_STALE_SIGNATURE] = {403, "stale_signature",
                                 "the signed time is over 5 minutes from the gateway's; check both clocks"},
    [WEBHOOK_NO_SECRET] = {503, "no_secret",
                           "the gateway lacks the secret to verify signatures; see `katydid status`"},
    [WEBHOOK_PAUSED] =
        {409, "paused",
         "the job is paused and has nodes of version 1.0; send this again after `katydid resume`"},
    [WEBHOOK_BODY_TOO_LARGE] = {413, "body_too_large",
                                "the body exceeds 1 MiB; send a link to the data instead"},
    [WEBHOOK_DATA_TOO_LARGE] =
        {413, "data_too_large",
         "the selected fields exceed 1 MiB; select fewer with `katydid hook set JOB --field PATH`"},
    [WEBHOOK_NOT_JSON] = {400, "not_json",
                          "the webhook reads fields, so the body must be valid JSON or a form"},
    [WEBHOOK_AMBIGUOUS_ID] = {400, "ambiguous_id",
                              "the header with the delivery id is repeated; send it once"},
    [WEBHOOK_JOB_DENIED] = {409, "job_denied", "the job may not run; `katydid show` gives the reason"},
    [WEBHOOK_OLD_NODES] =
        {503, "old_nodes",
         "too large or too many for the job's nodes of version 1.0; `katydid members` lists "
         "them: upgrade them"},
    [WEBHOOK_TOO_MANY_EVENTS] =
        {429, "too_many_events",
         "waiting requests fill the job's share of the disk; let the job catch up, or `katydid cancel` them"},
    [WEBHOOK_BUSY] = {429, "busy", "too many requests are in progress; try again later"},
    [WEBHOOK_DISK_FULL] = {507, "disk_full",
                           "the gateway's disk is full; free some space, or use another gateway"},
    [WEBHOOK_UNAVAILABLE] = {503, "unavailable",
                             "the gateway cannot store events now; see `katydid status`, and try again with "
                             "the same delivery id"},
    [WEBHOOK_TOO_COMPLEX] =
        {413, "too_complex",
         "reading the request takes too much work; send less, or use fewer and simpler filters and fields"},
    [WEBHOOK_KEY_BUSY] = {429, "key_busy",
                          "the job or its key has used up its share of the gateway; try again later"},
    [WEBHOOK_BAD_PARAMETER] = {400, "bad_parameter",
                               "a parameter is unknown, repeated, too long or has a value that is not "
                               "allowed; see `katydid show JOB`"},
    [WEBHOOK_UNSIGNED_PARAMETER] =
        {400, "unsigned_parameter",
         "the signature does not cover the query; send the parameters in the body"},
    [WEBHOOK_PARAMETERS_UNSUPPORTED] =
        {503, "parameters_unsupported",
         "nodes older than 1.2 would drop the parameters; `katydid members` lists them: upgrade them"},
};

static const struct backoff LOG_INTERVAL = {LOG_INTERVAL_MS_MIN, LOG_INTERVAL_MS_MAX};

void webhooks_deinit(struct webhooks *webhooks)
{
    free(webhooks->items);
    *webhooks = (struct webhooks){0};
}

static struct webhook *find(const struct webhooks *webhooks, const char *job)
{
    return sorted_lookup(SORTED(webhooks->items, webhooks->count, sorted_by_text), job);
}

static const char *own_name(const struct trigger_sources *sources)
{
    return fleet_node_name(sources->fleet, &sources->self->id);
}

// --- refusals and problems ---

static struct reason explain_refusals(const struct trigger_sources *sources, size_t outcome, uint64_t count)
{
    if (outcome == WEBHOOK_FILTERED)
        return reason_make(REASON_WEBHOOK_FILTERED, own_name(sources), count);
    return reason_make(REASON_WEBHOOK_REFUSED, own_name(sources), count, webhook_responses[outcome].status,
                       webhook_responses[outcome].text);
}

// Logs the refusals whose interval has passed, or all of them if `is_final`. Returns true if some remain.
static bool log_refusals(struct trigger_sources *sources, struct webhook *webhook, bool is_final)
{
    struct self *self = sources->self;
    bool has_more = false;
    for (size_t i = 0; i < WEBHOOK_OUTCOME_COUNT; i++) {
        struct webhook_refusals *each = &webhook->refusals[i];
        if (each->unlogged_count && (is_final || self->now_ms >= each->log_ms) &&
            self->storage != EVENT_STORAGE_FULL) {
            event_log_write(self, jobs_find(sources->jobs, webhook->endpoint.job), NULL,
                            explain_refusals(sources, i, each->unlogged_count).packed);
            each->unlogged_count = 0;
            each->log_ms = self->now_ms + each->interval_ms;
            each->interval_ms = backoff_next_ms(&LOG_INTERVAL, each->interval_ms);
        }
        has_more |= each->unlogged_count > 0;
    }
    return has_more;
}

static timer_callback log_all;

static void log_when_due(struct trigger_sources *sources, struct webhook *webhook)
{
    if (log_refusals(sources, webhook, false))
        timer_start_lazy(&sources->self->timers, &sources->webhooks.log_timer,
                         sources->self->now_ms + LOG_INTERVAL_MS_MIN, log_all, sources);
}

static void log_all(void *sources, struct timeout *timer)
{
    struct webhooks *webhooks = CONTAINER_OF(timer, struct webhooks, log_timer);
    for (size_t i = 0; i < webhooks->count; i++)
        log_when_due(sources, &webhooks->items[i]);
}

void webhooks_count(struct trigger_sources *sources, const char *job, enum webhook_outcome outcome,
                    uint64_t count)
{
    struct webhook *webhook = find(&sources->webhooks, job);
    if (!webhook)
        return;
    struct webhook_refusals *each = &webhook->refusals[outcome];
    if (each->last_ms <= sources->self->wall_ms - HOUR_MS)
        *each = (struct webhook_refusals){.unlogged_count = each->unlogged_count,
                                          .interval_ms = LOG_INTERVAL_MS_MIN,
                                          .first_ms = sources->self->wall_ms};
    each->last_ms = sources->self->wall_ms;
    each->count += count;
    each->unlogged_count += count;
    log_when_due(sources, webhook);
}

static void set_state(struct trigger_sources *sources, struct webhook *webhook, struct reason state)
{
    if (strcmp(webhook->state.packed, state.packed) == 0)
        return;
    webhook->state = state;
    webhook->state_ms = sources->self->wall_ms;
    event_log_write(sources->self, jobs_find(sources->jobs, webhook->endpoint.job), NULL, state.packed);
}

void webhooks_on_listener(struct trigger_sources *sources, const struct webhook_report *report)
{
    struct webhook *webhook = find(&sources->webhooks, report->job);
    if (!webhook || !webhook->endpoint.port ||
        !hash_equal(&webhook->endpoint.definition, &report->definition))
        return;
    const uint32_t port = webhook->endpoint.port;
    struct reason state = reason_make(REASON_WEBHOOK_LISTENING, port, webhook->version);
    if (report->error[0])
        state = reason_make(REASON_WEBHOOK_NO_LISTENER, own_name(sources), port, report->error, report->job);
    else if (webhook->secret_problem.packed[0])
        state = reason_make(REASON_WEBHOOK_NO_SECRET, own_name(sources), webhook->secret_problem.packed);
    set_state(sources, webhook, state);
}

int64_t webhooks_find_problem(const struct trigger_sources *sources, const char *job,
                              struct reason *ret_problem)
{
    const struct webhook *webhook = find(&sources->webhooks, job);
    if (!webhook)
        return 0;
    if (webhook->state.packed[0] && reason_code(webhook->state.packed) != REASON_WEBHOOK_LISTENING) {
        *ret_problem = webhook->state;
        return webhook->state_ms;
    }
    size_t latest = WEBHOOK_BODY_TOO_LARGE;
    for (size_t i = latest; i < WEBHOOK_OUTCOME_COUNT; i++)
        if (webhook->refusals[i].last_ms > webhook->refusals[latest].last_ms)
            latest = i;
    if (webhook->refusals[latest].last_ms <= sources->self->wall_ms - HOUR_MS)
        return 0;
    *ret_problem = explain_refusals(sources, latest, webhook->refusals[latest].count);
    return webhook->refusals[latest].first_ms;
}

static bool is_peer(const struct trigger_sources *sources, const char *name)
{
    for (const struct directory_node *node = NULL; (node = directory_next(&sources->self->directory, node));)
        if (strcmp(node->name, name) == 0 && directory_node_holds_name(node) && !node->is_worker &&
            fleet_state_of(sources->fleet, &node->id) != FLEET_LEFT)
            return true;
    return false;
}

bool webhooks_find_missing_gateway(const struct trigger_sources *sources, const struct job *job,
                                   struct reason *ret_problem)
{
    const struct definition *definition = jobs_definition(sources->jobs, job);
    for (const char *rest = definition ? definition->webhook.gateways : NULL; rest && *rest;) {
        char name[NAME_SIZE];
        const size_t size = strcspn(rest, ",");
        snprintf(name, sizeof name, "%.*s", (int)size, rest);
        rest += size + (rest[size] == ',');
        if (!is_peer(sources, name)) {
            *ret_problem = reason_make(REASON_WEBHOOK_GATEWAY_MISSING, name, job->name);
            return true;
        }
    }
    return false;
}

// --- secrets ---

// Marks the webhook's secret as stale if the runner's answer can have changed. A replaced value is not used
// meanwhile.
static void note_secret(const struct self *self, struct webhook *webhook, const struct definition *definition)
{
    const struct table_job_page *page = table_job_page(
        table_find_secret(&self->table, definition->namespace_name, definition->webhook.secret), &self->id);
    const struct hash id = page ? page->record->id.hash : (struct hash){{0}};
    // Never 0, which a new webhook has. A change of the directory can only cure a refusal.
    const uint64_t generation =
        1 + self->authority.generation + (webhook->secret_problem.packed[0] ? self->directory.generation : 0);
    if (!hash_equal(&id, &webhook->secret_page))
        webhook->endpoint.secret = (struct webhook_secret){0};
    else if (generation == webhook->trust_generation)
        return;
    webhook->secret_page = id;
    webhook->trust_generation = generation;
    webhook->is_secret_stale = true;
}

static uint64_t size_of_record(const struct self *self, const struct hash *id)
{
    const struct table_record *record = table_find_record(&self->table, &(struct record_id){*id});
    return record ? record->size : 0;
}

// Nothing to do: webhooks_refresh() follows each event.
static void end_pause(void *, struct timeout *)
{
}

static void pause_if_stale(struct self *self, struct webhooks *webhooks)
{
    if (webhooks->has_stale_secrets && !webhooks->awaited_count)
        timer_start(&self->timers, &webhooks->secret_timer, self->now_ms + SECRET_ROUND_MS, end_pause, NULL);
}

// Asks the runner for one round of stale secrets. The listener gets no update until all are answered, so each
// restricted key gets a small part, at its own pace.
static void request_secrets(struct self *self, struct webhooks *webhooks)
{
    static const struct share_amount RESTRICTED = {32, 256 * 1024},
                                     UNRESTRICTED = {.bytes = 16 * 1024 * 1024};
    CLEANUP(share_deinit) struct share_accounts sent = {0};
    uint64_t total_bytes = 0;
    webhooks->has_stale_secrets = false;
    for (size_t i = 0; i < webhooks->count; i++) {
        struct webhook *webhook = &webhooks->items[i];
        const struct hash *definition = &webhook->endpoint.definition;
        const struct share_owner *owner = &webhook->endpoint.owner;
        const bool is_restricted = owner->class == SHARE_RESTRICTED;
        if (!webhook->is_secret_stale || !webhook->endpoint.port)
            continue;
        if (total_bytes >= ROUND_BYTES_MAX ||
            share_reaches(share_used(&sent, &owner->id), is_restricted ? RESTRICTED : UNRESTRICTED) ||
            (is_restricted && !runner_feed_charge(self, definition))) {
            webhooks->has_stale_secrets = true;
            continue;
        }
        runner_feed_record(self, &webhook->secret_page);
        runner_feed_record(self, definition);
        outbox_frame(&self->outbox, &(struct frame){.kind = FRAME_WEBHOOK_SECRET, .record = *definition});
        const uint64_t size = size_of_record(self, &webhook->secret_page) + size_of_record(self, definition);
        total_bytes += size;
        share_charge(&sent, owner, (struct share_amount){1, size});
        webhook->is_secret_stale = false;
        webhooks->awaited_count++;
    }
    pause_if_stale(self, webhooks);
}

void webhooks_on_secret(struct trigger_sources *sources, const struct frame *frame)
{
    struct webhooks *webhooks = &sources->webhooks;
    webhooks->awaited_count -= webhooks->awaited_count > 0;
    webhooks->generation++;
    pause_if_stale(sources->self, webhooks);
    for (size_t i = 0; i < webhooks->count; i++) {
        struct webhook *webhook = &webhooks->items[i];
        struct webhook_secret *secret = &webhook->endpoint.secret;
        if (webhook->is_secret_stale || !hash_equal(&webhook->endpoint.definition, &frame->record))
            continue;
        *secret =
            (struct webhook_secret){.size = frame->data.size <= sizeof secret->data ? frame->data.size : 0};
        reason_copy(webhook->secret_problem.packed, sizeof webhook->secret_problem.packed, frame->reason);
        if (secret->size)
            memcpy(secret->data, frame->data.data, secret->size);
        else if (frame->data.size)
            webhook->secret_problem = reason_make(REASON_WEBHOOK_SECRET_TOO_LONG, sizeof secret->data);
    }
}

// --- the list of endpoints ---

void webhooks_on_job(struct webhooks *webhooks, const struct job *job)
{
    webhooks->is_stale |= job->spec.has_webhook;
}

void webhooks_on_heartbeat(struct webhooks *webhooks, const struct frame *frame)
{
    struct webhook_policy *policy = &webhooks->policy;
    policy->is_known = true;
    for (size_t i = 0; i < COUNT_OF(policy->denies); i++) {
        const bool denies = frame->heartbeat.denies_webhooks[i] || (frame->reason[0] && policy->denies[i]);
        webhooks->is_stale |= denies != policy->denies[i];
        policy->denies[i] = denies;
    }
}

// Appends the job's webhook to `list` if it names this node. A key may open a port only on nodes where it may
// start commands.
static void add_webhook(struct trigger_sources *sources, const struct job *job, struct webhooks *list)
{
    const struct definition *definition = jobs_definition(sources->jobs, job);
    const struct directory_node *node = directory_find(&sources->self->directory, &sources->self->id);
    if (!node || !definition || !definition->webhook.gateways ||
        !name_is_listed(node->name, definition->webhook.gateways))
        return;
    const struct definition_webhook *settings = &definition->webhook;
    const struct scope *scope = permission_find_scope(&sources->self->authority, &job->spec.signer);
    const bool is_allowed =
        scope && labels_cover(&node->labels, &scope->labels) &&
        directory_node_delivers(node, job->name, definition, definition_webhook_trigger(definition));
    const bool is_authorized = table_job_is_runnable(job->row) && !job->spec.is_signer_expired;
    const bool is_denied = list->policy.denies[settings->is_loopback];
    struct webhook *before = find(&sources->webhooks, job->name);
    struct webhook *webhook = APPEND(list->items, list->count, list->capacity);
    *webhook = (struct webhook){.version = definition->version};
    if (before && hash_equal(&before->endpoint.definition, &job->spec.definition_id)) {
        *webhook = *before;
        memset(before->refusals, 0, sizeof before->refusals);
    }
    struct webhook_endpoint *endpoint = &webhook->endpoint;
    *endpoint = (struct webhook_endpoint){
        .definition = job->spec.definition_id,
        .token = settings->token,
        .owner = share_owner_of_key(&sources->self->authority, &job->spec.signer),
        .port = is_allowed && is_authorized && !is_denied ? (uint16_t)settings->port : 0,
        .is_loopback = settings->is_loopback,
        .drops_body = settings->drops_body,
        .allows_get = settings->allows_get,
        .needs_signature = settings->secret[0] != 0,
        .secret = endpoint->secret};
    snprintf(endpoint->job, sizeof endpoint->job, "%s", job->name);
    snprintf(endpoint->fields, sizeof endpoint->fields, "%s", settings->fields ? settings->fields : "");
    snprintf(endpoint->id, sizeof endpoint->id, "%s", settings->id ? settings->id : "");
    snprintf(endpoint->filters, sizeof endpoint->filters, "%s", settings->filters ? settings->filters : "");
    for (size_t i = 0, at = 0; i < definition->parameter_count; i++)
        at +=
            (size_t)snprintf(endpoint->parameters + at, NAME_SIZE + 1, "%s,", definition->parameters[i].name);
    if (endpoint->needs_signature)
        note_secret(sources->self, webhook, definition);
    list->has_stale_secrets |= webhook->is_secret_stale && endpoint->port;
    if (!is_authorized)
        webhook->state = (struct reason){0}; // `status` reports the job itself as denied
    else if (!is_allowed)
        set_state(sources, webhook, reason_make(REASON_WEBHOOK_GATEWAY_DENIED, node->name, job->name));
    else if (is_denied)
        set_state(sources, webhook, reason_make(REASON_WEBHOOK_POLICY_DENIED, node->name, job->name));
}

struct ports {                              // the ports that this node opens
    uint32_t items[WEBHOOK_PORT_COUNT_MAX]; // see port_of()
    size_t count;
    struct share_accounts shares;
};

static uint32_t port_of(const struct webhook *webhook)
{
    return webhook && webhook->endpoint.port ? 2U * webhook->endpoint.port + webhook->endpoint.is_loopback
                                             : 0;
}

// Charges the webhook's port to its key, unless another webhook has that port. Returns false if it is
// refused.
static bool acquire_port(struct ports *ports, const struct webhook *webhook, bool is_open)
{
    for (size_t i = 0; i < ports->count; i++)
        if (ports->items[i] == port_of(webhook))
            return true;
    if (ports->shares.entry_counts[webhook->endpoint.owner.class] == WEBHOOK_PORT_COUNT_MAX / 2 ||
        (!is_open && share_is_used_up(&ports->shares, &webhook->endpoint.owner.id, SHARE_PORTS.budget)))
        return false;
    assert(ports->count < COUNT_OF(ports->items));
    ports->items[ports->count++] = port_of(webhook);
    share_charge(&ports->shares, &webhook->endpoint.owner, SHARE_ONE);
    return true;
}

// Grants or refuses the ports of `list` that are already open for the same job, or else the others.
static void assign_ports(struct trigger_sources *sources, struct webhooks *list, struct ports *ports,
                         bool is_open)
{
    for (size_t i = 0; i < list->count; i++) {
        struct webhook *webhook = &list->items[i];
        struct webhook_endpoint *endpoint = &webhook->endpoint;
        if (!endpoint->port ||
            is_open != (port_of(webhook) == port_of(find(&sources->webhooks, endpoint->job))) ||
            acquire_port(ports, webhook, is_open))
            continue;
        struct reason state = reason_make(REASON_WEBHOOK_NO_LISTENER, own_name(sources),
                                          (uint32_t)endpoint->port, "too many ports", endpoint->job);
        reason_append(
            &state,
            share_explain_key(&SHARE_PORTS, &sources->self->authority, &webhook->endpoint.owner.id).packed);
        set_state(sources, webhook, state);
        endpoint->port = 0;
    }
}

static void rebuild(struct trigger_sources *sources, uint64_t trust_generation)
{
    struct webhooks *old = &sources->webhooks;
    struct webhooks list = {.generation = old->generation + 1,
                            .trust_generation = trust_generation,
                            .log_timer = old->log_timer,
                            .secret_timer = old->secret_timer,
                            .policy = old->policy,
                            .awaited_count = old->awaited_count};
    JOBS_FOR_EACH (i, sources->jobs) {
        const struct job *job = sources->jobs->items[i];
        if (!job->row || !job->spec.has_webhook)
            continue;
        list.is_used = true;
        add_webhook(sources, job, &list);
    }
    struct ports ports = {0};
    assign_ports(sources, &list, &ports, true);
    assign_ports(sources, &list, &ports, false);
    share_deinit(&ports.shares);
    if (old->is_stale)
        custom_events_recheck(sources); // releases the events of deleted jobs
    for (size_t i = 0; i < old->count; i++)
        (void)log_refusals(sources, &old->items[i], true);
    webhooks_deinit(old);
    *old = list;
}

void webhooks_refresh(struct trigger_sources *sources)
{
    struct webhooks *webhooks = &sources->webhooks;
    struct self *self = sources->self;
    const uint64_t trust_generation =
        self->directory.generation + self->table.secret_generation + self->authority.generation;
    if (self->is_loaded &&
        (webhooks->is_stale || (webhooks->is_used && webhooks->trust_generation != trust_generation)))
        rebuild(sources, trust_generation);
    if (webhooks->has_stale_secrets && !webhooks->awaited_count && !timer_is_running(&webhooks->secret_timer))
        request_secrets(self, webhooks);
    webhooks->is_ready = self->is_ready && webhooks->policy.is_known && !webhooks->awaited_count;
}

// --- deliveries ---

static struct hash delivery_of(const struct job *job, const struct hash *id)
{
    struct hasher hasher;
    if (hash_is_zero(id))
        return *id;
    hasher_start(&hasher, "katydid-delivery-1");
    hasher_add_text(&hasher, job->name);
    hasher_add_u64(&hasher, job->incarnation);
    hasher_add(&hasher, id, sizeof *id);
    return hasher_finish(&hasher);
}

enum webhook_outcome webhooks_admit(const struct trigger_sources *sources,
                                    const struct webhook_report *report, struct event_record *ret_event)
{
    const struct self *self = sources->self;
    const struct webhook *webhook = find(&sources->webhooks, report->job);
    const struct job *job = jobs_find(sources->jobs, report->job);
    const struct definition *definition = job ? jobs_definition(sources->jobs, job) : NULL;
    const struct definition_trigger *trigger = definition ? definition_webhook_trigger(definition) : NULL;
    // The listener's copy of the endpoint may be out of date.
    if (!webhook || !webhook->endpoint.port || !trigger ||
        !hash_equal(&definition->webhook.token, &report->token))
        return WEBHOOK_WRONG_TOKEN;

    const struct hash delivery = delivery_of(job, &report->id);

    for (size_t i = 0; i < self->events.count; i++) {
        const struct event_set_item *event = self->events.items[i];
        if (!event->is_webhook || strcmp(event->name, job->name) != 0 ||
            !directory_node_delivers(directory_find(&self->directory, &event->signer), event->name,
                                     definition, trigger))
            continue;
        if (event_set_has_delivery(event, &delivery))
            return WEBHOOK_DUPLICATE;
    }
    if (job->spec.is_denied)
        return WEBHOOK_JOB_DENIED;
    *ret_event = (struct event_record){
        .expires_ms = self->wall_ms + MIN_OF(LIFETIME_MS + (int64_t)trigger->quiet_ms, LIMIT_EVENT_MS_MAX),
        .data = buffer_view(&report->data),
        .is_webhook = true,
        .delivery = delivery,
        .signed_hash = delivery_of(job, &report->signed_hash)};
    memcpy(ret_event->namespace_name, definition->namespace_name, NAME_SIZE);
    memcpy(ret_event->name, definition->name, NAME_SIZE);
    return WEBHOOK_ACCEPTED;
}

enum webhook_outcome webhooks_sign_parameters(const struct trigger_sources *sources,
                                              const struct webhook_report *report, struct buffer *out)
{
    const struct definition *definition =
        jobs_definition(sources->jobs, jobs_find(sources->jobs, report->job));
    const char *values[LIMIT_PARAMETER_COUNT_MAX], *text = (const char *)report->values.data;
    bool is_given[LIMIT_PARAMETER_COUNT_MAX] = {0};
    // The time only reserves space for that of the event, which the inbox assigns.
    struct parameter_set set = {.values = values, .from_ms = LIMIT_WALL_MS_MAX};
    for (size_t at = 0; at < report->values.size; at += strlen(text + at) + 1) {
        const struct parameter *parameter = parameters_find(definition, text + at);
        if (!parameter || is_given[parameter - definition->parameters] ||
            !parameters_allow(parameter, text + at + strlen(parameter->name) + 1))
            return WEBHOOK_BAD_PARAMETER;
        is_given[parameter - definition->parameters] = true;
        values[set.count++] = text + at;
    }
    if (!set.count)
        return WEBHOOK_ACCEPTED;
    for (const struct directory_node *node = NULL; (node = directory_next(&sources->self->directory, node));)
        if (!node->is_revoked && fleet_lacks_feature(sources->fleet, &node->id, FEATURES_PARAMETERS) &&
            fleet_state_of(sources->fleet, &node->id) != FLEET_LEFT)
            return WEBHOOK_PARAMETERS_UNSUPPORTED;
    memcpy(set.namespace_name, definition->namespace_name, NAME_SIZE);
    parameters_sign(&set, &sources->self->signer, out);
    return WEBHOOK_ACCEPTED;
}
