#include "tests/sim/world/sim_content.h"

#include "node/core/core_state.h"
#include "node/core/jobs/content/swarm.h"

// Brings the node's time up to date, and lets it perform its pending effects.
static void step(struct sim_node *node)
{
    sim_node_step(node, &(struct event){.kind = EVENT_DEADLINE});
}

static struct content_request request_of(const struct sim_content *content)
{
    return (struct content_request){.job = content->job,
                                    .ref = content->ref,
                                    .hint = content->hint,
                                    .whole = content->is_files ? content->ref.hash : (struct hash){{0}}};
}

static void on_done(void *outcome, const struct content_result *result)
{
    static const enum sim_content_outcome outcomes[] = {[CONTENT_FOUND] = SIM_CONTENT_FOUND,
                                                        [CONTENT_UNREACHABLE] = SIM_CONTENT_UNREACHABLE,
                                                        [CONTENT_MISSING] = SIM_CONTENT_MISSING,
                                                        [CONTENT_NO_SPACE] = SIM_CONTENT_NO_SPACE};
    *(enum sim_content_outcome *)outcome = outcomes[result->outcome];
}

struct sim_content sim_content_put(struct sim_node *node, const char *job, struct bytes data)
{
    content_put(&node->core->ledger.contents, jobs_find(&node->core->jobs, job), data);
    step(node);
    return (struct sim_content){.job = job, .ref = content_ref_of(data), .hint = node->identity->id};
}

struct upload {
    struct contents *contents;
    struct content_request request;
};

static void on_chunk(void *context, struct bytes chunk)
{
    struct upload *upload = context;
    content_put_chunk(upload->contents, &upload->request, chunk);
}

struct sim_content sim_content_upload(struct sim_node *node, const char *job, struct bytes data)
{
    const struct sim_content content = {.job = job, .ref = content_ref_of(data), .is_files = true};
    struct upload upload = {&node->core->ledger.contents, request_of(&content)};
    struct content_builder builder = {.on_chunk = on_chunk, .context = &upload};
    step(node);
    content_state_write(upload.contents, EFFECT_WRITE_CONTENT, &upload.request);
    content_builder_add(&builder, data);
    content_builder_finish(&builder);
    return content;
}

void sim_content_fetch(struct sim_node *node, const struct sim_content *contents, size_t count,
                       enum sim_content_outcome *outcomes)
{
    step(node);
    for (size_t i = 0; i < count; i++) {
        const struct content_request request = request_of(&contents[i]);
        outcomes[i] = SIM_CONTENT_OPEN;
        if (contents[i].is_files)
            swarm_fetch(&node->core->ledger.contents, &request, SWARM_TO_SELF, on_done, &outcomes[i]);
        else
            content_fetch(&node->core->ledger.contents, &request, on_done, &outcomes[i]);
    }
    step(node);
}

static void on_loaded(void *context, const struct content_result *result)
{
    struct sim_content_load *load = context;
    on_done(&load->outcome, result);
    if (result->outcome == CONTENT_FOUND)
        buffer_add(&load->data, result->data.data, result->data.size);
}

void sim_content_load(struct sim_node *node, const struct sim_content *content, struct sim_content_load *load)
{
    const struct content_request request = request_of(content);
    *load = (struct sim_content_load){0};
    step(node);
    content_load(&node->core->ledger.contents, &request, on_loaded, load);
    step(node);
}

void sim_content_replicate(struct sim_node *node, const struct sim_content *content,
                           enum sim_content_outcome *outcome)
{
    const struct content_request request = request_of(content);
    *outcome = SIM_CONTENT_OPEN;
    step(node);
    swarm_fetch(&node->core->ledger.contents, &request, SWARM_TO_ALL_REPLICAS, on_done, outcome);
}

uint64_t sim_content_held_bytes(const struct sim_node *node, const char *job)
{
    return swarm_progress(&node->core->ledger.contents, job, 0).held_bytes;
}
