// retries.js - finds running retries in the nodes' queues. Until a retry ends, /v1/runs gives the failed attempt.
import { ask, runsWithTasks, queueEntriesOf } from "./api.js";
import { stateOf } from "./format.js";
import { getGapMs } from "./live.js";

export const QUEUE_LIMIT = 256; // queue entries to fetch per node; running entries come first

let queues = { askedMs: -Infinity }; // cached /v1/queue request, shared by calls in quick succession

// Returns a row marked `isRetry` for each retry that is now running for one of the given /v1/runs rows.
export async function loadRetries(rows, signal) {
    const failed = rows.filter((row) => row.outcome && stateOf(row) === "retrying"), found = [];
    if (!failed.length) return found;
    if (performance.now() - queues.askedMs > getGapMs())
        queues = { askedMs: performance.now(), answer: ask("/v1/queue", { limit: QUEUE_LIMIT, fields: "runs,job,run,node,state,start" }) };
    for (const { job, run, node, state, start_ms } of queueEntriesOf(await queues.answer)) {
        if (state === "waiting" || !failed.some((row) => row.job === job) || rows.some((row) => row.run === run)) continue;
        // Look up the authoritative run of the retry's due time.
        const decided = runsWithTasks(await ask("/v1/runs", { job, run, fields: "run,tasks" }, { signal }));
        const row = failed.find((one) => decided.some((other) => other.run === one.run));
        if (row) found.push({ ...row, run, node, outcome: null, reason: null, started_ms: start_ms, ended_ms: 0, attempt: 0, cpu_ms: 0, memory_bytes: 0, frozen_ms: 0, isRetry: true });
    }
    return found;
}
