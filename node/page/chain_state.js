// chain_state.js - loads one run of a chain from /v1/chain. The node decides its steps, their states and its outcome.
import { useRef } from "preact/hooks";
import { ask, itemsOf } from "./api.js";
import { useLoad } from "./live.js";
import { throttled } from "./rows.jsx";
import { stateOf, worstFirst } from "./format.js";

const FIELDS = "job,run,step,after,clean_up,due,triggered,node,outcome,retrying,reason,started,ended,task_count";
const RELOAD_MS = { open: 5000, ended: 60000 }; // in case an event was dropped
const WORDS = { not_reached: "not reached", waiting: "waiting", due: "due", outside: "left out" };

export const stateOfChain = (chain) => chain.outcome ?? "running";
export const stateOfStep = (row) => WORDS[row.step] ?? stateOf(row);

// Adds `chain`, the steps' `rows` in their order, and `steps`, which maps each job to its worst row: a step that
// follows any of several jobs runs after each.
function withSteps(answer) {
    const [chain, ...listed] = itemsOf(answer, "run"), steps = new Map();
    if (!chain) throw new Error(answer.end.text || "the node has sent no chain run");
    const rows = listed.map((row) => ({ ...row, job: row.job ?? "(removed)" }));
    for (const row of rows) if (!steps.has(row.job) || worstFirst(row, steps.get(row.job)) < 0) steps.set(row.job, row);
    return { ...answer, chain, rows, steps };
}

// Returns useLoad's result for the chain run in which `job` has a run with `root`. The caller's key must include both.
export function useChain(job, root) {
    const known = useRef(), hasStep = (name) => known.current?.steps.has(name) ?? true;
    const on = (kind, data) => (kind === "run" ? (data.root ?? root) === root && hasStep(data.job) : kind === "member" || (kind === "job" && hasStep(data.name)));
    const load = async (signal) => (known.current = withSteps(await throttled(() => ask("/v1/chain", { job, root, fields: FIELDS }, { signal }))));
    const phase = known.current && !known.current.chain.outcome ? "open" : "ended";
    return useLoad(phase, load, { on, everyMs: RELOAD_MS[phase], keeps: true });
}
