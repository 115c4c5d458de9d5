// rows.jsx - the tables of runs and of turns, and the strip of a job's last outcomes.
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, partsOf } from "./api.js";
import { endOf } from "./findings.jsx";
import { nowMs, useLoad } from "./live.js";
import { JobLink, NodeLink, Relative, State, Table } from "./parts.jsx";
import { linkToRun } from "./route.js";
import { SIGNS, count, duration, outcomeOf, time, toneOf } from "./words.js";

const STRIP_COUNT = 12;
export const RUN_FIELDS = "job,run,due,last_due,count,node,outcome,reason,claimed,started,ended,is_part,duplicate_of";

export const timeOf = (run) => run.last_due_ms || run.due_ms || run.started_ms || run.claimed_ms;

// Without parts, and without what is only claimed ahead of its time.
export const runsOf = (answer) =>
    partsOf(answer, "run").filter((run) => !run.is_part && (run.outcome || run.started_ms || run.due_ms <= nowMs()));

const remarkOf = (run) => [
    run.count > 1 && count(run.count, "due time"),
    run.duplicate_of && "ran twice",
    run.outcome && run.reason,
].filter(Boolean).join("; ");

export const endMsOf = (run) => run.ended_ms || timeOf(run);

// The runs of one job go by their due times, those of many by their ends.
export const RunTable = ({ runs, hasJob }) => (
    <Table rows={runs} keyOf={(run) => `${run.job} ${run.due_ms} ${run.run}`} columns={[
        [hasJob ? "Ended" : "Due", (run) => <a href={linkToRun(run)}>{time((hasJob ? endMsOf : timeOf)(run), nowMs())}</a>, "when"],
        ...(hasJob ? [["Job", (run) => <JobLink job={run.job} />, "name"]] : []),
        ["Outcome", (run) => <><State word={outcomeOf(run)} /> <span class="quiet">{remarkOf(run)}</span></>],
        ["Node", (run) => <NodeLink name={run.node} />, hasJob ? "node wide" : "node"],
        ["Took", (run) => run.started_ms > 0 && run.ended_ms >= run.started_ms && duration(run.ended_ms - run.started_ms), "amount wide"],
    ]} />
);

function describeTurn(turn) {
    if (turn.state === "running") return <>started <Relative atMs={turn.start_ms} /></>;
    if (turn.group) return `for the group ${turn.group}`;
    const span = `for ${duration(turn.state === "frozen" ? turn.frozen_ms : turn.waited_ms)}`;
    return <>{span}{turn.behind && <> behind <JobLink job={turn.behind} /></>}</>;
}

export const TurnTable = ({ turns }) => (
    <Table rows={turns} keyOf={(turn) => `${turn.job} ${turn.run} ${turn.due_ms}`} columns={[
        ["Job", (turn) => <JobLink job={turn.job} />],
        ["Node", (turn) => <NodeLink name={turn.node} />],
        ["Run", (turn) => <><a href={linkToRun(turn)}><State word={turn.state} /></a> <span class="quiet">{describeTurn(turn)}</span></>],
    ]} />
);

// The oldest first. Each cell has its sign, and one that is not well is filled.
export function Strip({ runs }) {
    const shown = runs.slice(0, STRIP_COUNT).reverse();
    return (
        <span class="strip" role="img" aria-label={`last outcomes: ${shown.map(outcomeOf).join(", ") || "none"}`}>
            {shown.map((run) => {
                const word = outcomeOf(run), title = `${time(timeOf(run), nowMs())} ${word} ${remarkOf(run)}`;
                return <a class={toneOf(word)} href={linkToRun(run)} title={title} tabIndex={-1}>{SIGNS[toneOf(word)]}</a>;
            })}
        </span>
    );
}

// A list of jobs has a question for each row: they take turns, so that other questions find a connection.
const lanes = [Promise.resolve(), Promise.resolve()];

function inTurn(act) {
    const done = lanes.shift().then(act);
    lanes.push(done.catch(() => {}));
    return done;
}

// Asks only while it is on the screen.
export function JobStrip({ job }) {
    const place = useRef(), [isSeen, setSeen] = useState(false), kept = useRef();
    useEffect(() => {
        const observer = new IntersectionObserver((entries) => setSeen(entries.at(-1).isIntersecting), { rootMargin: "200px" });
        observer.observe(place.current);
        return () => observer.disconnect();
    }, []);
    const load = (signal) => inTurn(() => ask("/v1/runs", { job, keepers: true, limit: STRIP_COUNT + 2, fields: RUN_FIELDS }, { signal }));
    const { answer, error } = useLoad(isSeen && job, load, { on: endOf(job), everyMs: 60000 });
    kept.current = answer ?? kept.current;
    const instead = error ? <span class="quiet">no answer</span> : isSeen && <span class="quiet waiting">asking…</span>;
    return <div ref={place} class="strip-place">{kept.current ? <Strip runs={runsOf(kept.current)} /> : instead}</div>;
}
