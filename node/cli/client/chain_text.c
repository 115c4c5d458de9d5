#include "node/cli/client/chain_text.h"

#include "node/io/json/reply_json.h"
#include "node/ledger/run_outcome.h"
#include "proto/reason/reason.h"

struct print_text chain_text_id(const struct chain_view *view)
{
    return view->chain.has_run ? print_hex(&view->chain.run, 4) : print_format("-");
}

struct print_text chain_text_name(const struct chain_view *view)
{
    const char *job = name_short_job(view->chain.job);
    return view->chain.has_run ? print_format("chain run %s of %s", chain_text_id(view).text, job)
                               : print_format("chain run of %s", job);
}

const char *chain_text_state(const struct control_run *row)
{
    switch (row->step) {
    case CONTROL_STEP_NOT_REACHED:
        return "not reached";
    case CONTROL_STEP_WAITING:
        return "waiting";
    case CONTROL_STEP_DUE:
        return "due";
    case CONTROL_STEP_OUTSIDE:
        return "outside";
    case CONTROL_STEP_ABSENT:
        return row->status == LEDGER_LOST ? "unknown" : ledger_status_text(row->status);
    case CONTROL_STEP_CHAIN:
        return row->status ? ledger_status_text(row->status) : "running";
    default:
        return row->status || run_reply_is_retrying(row) ? run_text_of_reply(row)
               : row->started_ms                         ? "running"
                                                         : "due";
    }
}

char *chain_text_summary(const struct chain_view *view)
{
    const struct control_run *chain = &view->chain;
    struct print_text advice = {""};
    if (chain->has_run && chain->status && chain_view_can_continue(view))
        advice = print_format("; %s", reason_advice(REASON_ADVICE_CONTINUE_CHAIN, chain_text_id(view).text));
    else if (chain->has_run && chain->status != LEDGER_OK)
        advice = print_format("; %s", reason_advice(REASON_ADVICE_SEE_CHAIN, chain_text_id(view).text));
    return print_new("%s: %s%s%s%s", chain_text_name(view).text, chain_text_state(chain),
                     chain->reason[0] ? ": " : "", reason_text(chain->reason).text, advice.text);
}

json_t *chain_text_document(const struct chain_view *view)
{
    json_t *steps = json_array();
    json_t *document = reply_json(&(struct control_reply){.kind = CONTROL_REPLY_RUN, .is.run = view->chain},
                                  "job,run,due,started,ended,outcome,reason,reason_code,reason_clauses");
    for (size_t i = 0; i < view->count; i++)
        json_array_append_new(steps, reply_json_run(&view->steps[i]));
    json_object_set_new(document, "steps", steps);
    return document;
}
