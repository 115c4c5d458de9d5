// job_state.jsx - the current state of a job, as the job list, the job view and the dependency graph show it.
import { queueEntriesOf } from "./api.js";
import { nowMs, useQuery } from "./live.js";
import { Relative, State } from "./components.jsx";
import { QUEUE_LIMIT } from "./retries.js";
import { toneOf } from "./format.js";

// Returns the names of the jobs running on any node, optionally limited to `job`. A job's `running` field cannot be
// used, because it covers only the queried node.
export function useRunning(job) {
    const on = (name, data) => name === "member" || (name === "run" && (!job || data.job === job));
    const { answer } = useQuery("/v1/queue", { job, limit: job ? 1 : QUEUE_LIMIT, fields: "runs,job,state" }, { on, everyMs: 5000 });
    return new Set(queueEntriesOf(answer).filter(({ state }) => state === "running").map((turn) => turn.job));
}

// Returns the state that takes precedence over the outcome of the last run, if there is one.
function currentStateOf(job, running) {
    if (job.health === "overdue") return "overdue";
    if (running.has(job.name)) return "running";
    if (job.state_unknown) return "unknown";
    return ["asleep", "retrying"].includes(job.health) ? job.health : undefined;
}

export const toneOfJob = (job, running) => (job.health === "problem" ? "bad" : toneOf(currentStateOf(job, running) ?? job.last?.outcome));

// With `isBrief`, the state takes one line and stands alone, so it also tells that a job cannot run.
export function JobState({ job, running, isBrief }) {
    const word = currentStateOf(job, running), { last } = job;
    if (isBrief && job.health === "problem") return <State word="cannot run" tone="bad" />;
    if (word) return <><State word={word} /> {word === "retrying" && <span class="quiet"><Relative atMs={job.retry_ms} isAhead /></span>}</>;
    if (!last?.outcome) return <span class="quiet">not yet</span>;
    return (
        <>
            <State word={last.outcome} /> <span class="quiet"><Relative atMs={Math.min(last.due_ms, nowMs())} /></span>
            {!isBrief && last.incomplete && <div class="quiet">on one node; the others may differ</div>}
            {!isBrief && last.reason && <div class="quiet">{last.reason}</div>}
        </>
    );
}
