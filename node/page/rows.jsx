// rows.jsx - tables of runs and of queue entries, and the strip that shows a job's latest outcomes.
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, itemsOf } from "./api.js";
import { endOf } from "./findings.jsx";
import { nowMs, useLoad } from "./live.js";
import { JobLink, NodeLink, Relative, Sentence, State, Table } from "./components.jsx";
import { linkToRun } from "./route.js";
import { SIGNS, count, duration, stateOf, time, toneOf } from "./format.js";

const STRIP_COUNT = 12;
export const RUN_FIELDS = "job,run,due,triggered,last_due,count,node,outcome,retrying,manual_retry,round,reason,reason_code,claimed,started,ended,is_task,task_count,duplicate_of";

export const timeOf = (run) => run.last_due_ms || run.due_ms || run.started_ms || run.claimed_ms;

// Returns the runs in a response, excluding tasks of fan-out runs and runs that are claimed but not yet due.
export const runsOf = (answer) =>
    itemsOf(answer, "run").filter((run) => !run.is_task && (run.outcome || run.started_ms || run.due_ms <= nowMs()));

// Loads a job's latest runs, back to one that satisfies `isEnough` if that is among the last 32. The limit grows in steps,
// because a few runs on single nodes may be followed by runs with a thousand tasks each.
export async function loadRunsBackTo(isEnough, parameters, signal) {
    for (let limit = 2; ; limit *= 4) {
        const answer = await ask("/v1/runs", { ...parameters, limit }, { signal }), runs = itemsOf(answer, "run");
        if (limit === 32 || runs.length < limit || runs.some(isEnough)) return answer;
    }
}

const remarkOf = (run, node) => [
    node && run.node && run.node !== node && `on ${run.node}, after an attempt here`,
    run.count > 1 && count(run.count, "due time"),
    run.manual_retry && (run.round > 1 ? `manual retry, round ${run.round}` : "manual retry"),
    run.duplicate_of && "duplicate run",
    (run.outcome || run.task_count) && run.reason_code !== "voted" && run.reason,
].filter(Boolean).join("; ");

export const endMsOf = (run) => run.ended_ms || timeOf(run);

// Renders a table of runs. Shows due times for a single job, or end times and job names if `hasJob` is set.
// With `node`, the table names a node only if the last attempt was on another one.
export const RunTable = ({ runs, hasJob, node, limit }) => (
    <Table rows={runs} limit={limit} keyOf={(run) => `${run.job} ${run.due_ms} ${run.run}`} columns={[
        [hasJob ? "Ended" : "Due", (run) => <a href={linkToRun(run)}>{time(hasJob ? endMsOf(run) : run.last_due_ms || run.triggered_ms || timeOf(run), nowMs())}</a>, "when"],
        ...(hasJob ? [["Job", (run) => <JobLink job={run.job} />, "name"]] : []),
        ["Outcome", (run) => <><State word={stateOf(run)} /> <span class="quiet"><Sentence text={remarkOf(run, node)} /></span></>],
        ...(node ? [] : [["Node", (run) => (run.task_count ? <span class="tight">{count(run.task_count, "task")}</span> : <NodeLink name={run.node} />), hasJob ? "node wide" : "node"]]),
        ["Duration", (run) => run.started_ms > 0 && run.ended_ms >= run.started_ms && duration(run.ended_ms - run.started_ms), "amount wide"],
    ]} />
);

function describeEntry(entry) {
    if (entry.state === "running") return <>started <Relative atMs={entry.start_ms} /></>;
    if (entry.awaits_votes) return "for a majority of the voters";
    if (entry.waits_for) return `for ${entry.waits_for}`;
    if (entry.group) return `for the group ${entry.group}`;
    const span = `for ${duration(entry.state === "frozen" ? entry.frozen_ms : entry.waited_ms)}`;
    return <>{span}{entry.behind && <> behind <JobLink job={entry.behind} /></>}</>;
}

export const QueueTable = ({ turns }) => (
    <Table rows={turns} keyOf={(entry) => `${entry.job} ${entry.run} ${entry.due_ms}`} columns={[
        ["Job", (entry) => <JobLink job={entry.job} />],
        ["Node", (entry) => <NodeLink name={entry.node} />],
        ["Run", (entry) => <><a href={linkToRun(entry)}><State word={entry.state} /></a> <span class="quiet">{describeEntry(entry)}</span></>],
    ]} />
);

// Renders one cell per recent run, oldest first. Each cell has a symbol, and unsuccessful runs are filled with colour.
export function Strip({ runs }) {
    const shown = runs.slice(0, STRIP_COUNT).reverse();
    return (
        <span class="strip" role="group" aria-label={`last outcomes: ${shown.map(stateOf).join(", ") || "none"}`}>
            {shown.map((run) => {
                const word = stateOf(run), title = `${time(timeOf(run), nowMs())} ${word} ${remarkOf(run)}`;
                return <a class={toneOf(word)} href={linkToRun(run)} title={title} aria-label={title} tabIndex={-1}>{SIGNS[toneOf(word)]}</a>;
            })}
        </span>
    );
}

// Some lists send one request per row. Only two run at a time, to leave connections free for other requests.
const lanes = [Promise.resolve(), Promise.resolve()];

export function throttled(act) {
    const done = lanes.shift().then(act);
    lanes.push(done.catch(() => {}));
    return done;
}

// Shows a job's latest outcomes, fetching them only while the row is on screen.
export function JobStrip({ job }) {
    const place = useRef(), [isVisible, setVisible] = useState(false), kept = useRef();
    useEffect(() => {
        const observer = new IntersectionObserver((entries) => setVisible(entries.at(-1).isIntersecting), { rootMargin: "200px" });
        observer.observe(place.current);
        return () => observer.disconnect();
    }, []);
    const load = (signal) => throttled(() => ask("/v1/runs", { job, replicas: true, limit: STRIP_COUNT + 2, fields: RUN_FIELDS }, { signal }));
    const { answer, error } = useLoad(isVisible && job, load, { on: endOf(job), everyMs: 60000 });
    kept.current = answer ?? kept.current;
    const placeholder = error ? <span class="quiet">no answer</span> : isVisible && <span class="quiet waiting">loading…</span>;
    return <div ref={place} class="strip-place">{kept.current ? <Strip runs={runsOf(kept.current)} /> : placeholder}</div>;
}
