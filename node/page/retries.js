// retries.js - a due time that went badly keeps that outcome while it is tried again; the queues know of the attempt.
import { ask, runsWithTasks, turnsOf } from "./api.js";
import { getGapMs } from "./live.js";
import { toneOf } from "./words.js";

export const TURN_COUNT = 256; // of each node; what runs comes first

let queues = { askedMs: -Infinity }; // one answer does for all who ask in a moment

// A row with `isRetry` for each attempt that runs now for one of these rows of /v1/runs.
export async function askRetries(rows, signal) {
    const wrong = rows.filter((row) => toneOf(row.outcome) === "bad"), found = [];
    if (!wrong.length) return found;
    if (performance.now() - queues.askedMs > getGapMs())
        queues = { askedMs: performance.now(), answer: ask("/v1/queue", { limit: TURN_COUNT, fields: "runs,job,run,node,state,start" }) };
    for (const { job, run, node, state, start_ms } of turnsOf(await queues.answer)) {
        if (state === "waiting" || !wrong.some((row) => row.job === job) || rows.some((row) => row.run === run)) continue;
        const decided = runsWithTasks(await ask("/v1/runs", { job, run, fields: "run,parts" }, { signal })); // its due time, by the run that counts
        const row = wrong.find((one) => decided.some((other) => other.run === one.run));
        if (row) found.push({ ...row, run, node, outcome: null, reason: null, started_ms: start_ms, ended_ms: 0, attempt: 0, cpu_ms: 0, memory_bytes: 0, frozen_ms: 0, isRetry: true });
    }
    return found;
}
