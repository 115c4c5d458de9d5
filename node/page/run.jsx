// run.jsx - one run, or a due time without one: #/run/JOB?at_ms=&run=. Either may be left out; with neither, the last.
import "./timeline.css";
import { useRef } from "preact/hooks";
import { ask, partsOf } from "./api.js";
import { useLoad, useNow } from "./live.js";
import { Log } from "./log.jsx";
import { Caveat, Facts, JobLink, NodeLink, Section, Sentence, State, Table } from "./parts.jsx";
import { linkTo, linkToRun } from "./route.js";
import { count, duration, outcomeOf, shortJob, size, time, wholeJob } from "./words.js";

const ASIDES = /^(copies |the queue goes by |is reached at |started, generation |took the job (anew|over, epoch 1,))/;
const INSTANTS = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g;
const localised = (text, now) => text.replace(INSTANTS, (instant) => time(Date.parse(instant), now));

// The answer of /v1/why, with `row`: what became of the run, and `doubles`: all runs of a due time that had several.
async function askAbout(job, { at_ms, run }, signal) {
    const runs = async (parameters) => partsOf(await ask("/v1/runs", { job, ...parameters }, { signal }), "run");
    const dueMs = at_ms ?? (run && (await runs({ run }))[0]?.due_ms);
    if (run && !dueMs) throw Object.assign(new Error("No such run is kept; `katydid runs` lists those that are."), { status: 404 });
    const answer = await ask("/v1/why", { job, at_ms: dueMs, run }, { signal }), [why] = partsOf(answer, "why");
    const window = { since_ms: why.due_ms, until_ms: why.due_ms, limit: 200 }, rows = why.due ? await runs(window) : [];
    const doubles = rows.some((row) => row.duplicate_count) ? await runs({ ...window, duplicates: true }) : [];
    const named = run && [...rows, ...doubles].find((row) => row.run.startsWith(run));
    const row = named || rows.find((one) => one.run === why.run);
    return { ...answer, why, row, doubles: doubles.filter((one) => one.part_text === row?.part_text || row?.part_count) };
}

const tookMs = (row, now) => Math.max(0, (row.ended_ms || now) - row.started_ms);

function factsOf({ why, row }, now) {
    const lateMs = row?.started_ms - why.due_ms - row?.jitter_ms, usage = row?.usage ?? {};
    const start = [row?.jitter_ms && `${duration(row.jitter_ms)} of jitter`, lateMs > 0 && `${duration(lateMs)} late`].filter(Boolean);
    const near = (atMs) => atMs > 0 && <a href={linkToRun({ job: why.job, due_ms: atMs })}>{time(atMs, now)}</a>;
    return [
        ["due", why.due && `${time(why.due_ms, now)}${why.trigger_text && `, ${why.trigger_text}`}`],
        ["due before", !why.due && near(why.before_ms)],
        ["due after", !why.due && near(why.after_ms)],
        ["node", row?.started_ms && row.node && <NodeLink name={row.node} />],
        ["owner", why.owner && (!row?.started_ms || why.owner !== row.node) && <NodeLink name={row?.owner || why.owner} />],
        ["started", row?.started_ms && [time(row.started_ms, now), ...start].join(", ")],
        [row?.ended_ms ? "took" : "runs for", row?.started_ms && (row.ended_ms || row.status === "open") && duration(tookMs(row, now))],
        ["attempt", row?.attempt > 1 && row.attempt],
        ["used", [usage.cpu_ms && `${duration(usage.cpu_ms)} of cpu`, usage.memory_size && `${size(usage.memory_size)} of memory`].filter(Boolean).join(", ")],
        ["frozen", usage.frozen_ms && duration(usage.frozen_ms)],
        ["run", row?.run && <code>{row.run.slice(0, 8)}</code>],
    ];
}

const Runs = ({ title, aside, rows, shown, now }) => rows.length > 0 && (
    <Section title={title} aside={aside}>
        <Table rows={rows} columns={[
            ["run", (row) => {
                const name = row.part_text || row.run.slice(0, 8);
                return row.run && row.run !== shown ? <a href={linkToRun(row)}>{name}</a> : name;
            }, "tight"],
            ["outcome", (row) => <State word={outcomeOf(row)} />],
            ["node", (row) => <NodeLink name={row.node} />],
            ["took", (row) => row.started_ms > 0 && duration(tookMs(row, now)), "tight"],
            ["reason", (row) => row.status !== "open" && row.reason, "wide"],
        ]} />
    </Section>
);

const Story = ({ lines, now }) => lines.length > 0 && (
    <Section title="Story" class="story">
        <Table rows={lines} columns={[
            ["when", (line) => time(line.at_ms, now)],
            ["node", (line) => <NodeLink name={line.node} />],
            ["what", (line) => <span class={ASIDES.test(line.what) ? "aside" : ""}><Sentence text={localised(line.what, now)} /></span>],
        ]} />
    </Section>
);

function Told({ answer, named }) {
    const { why, row, doubles } = answer, now = useNow(), { status, reason } = row ?? why;
    const outcome = row ? outcomeOf(row) : status !== "open" ? status : why.due ? "no outcome yet" : "not due";
    const run = named ?? row?.run, hasLog = run && !row?.part_count && (row?.started_ms > 0 || (named && !row?.run.startsWith(named)));
    const spanMs = Math.max(60000, row?.started_ms ? 4 * ((row.ended_ms || now) - why.due_ms) : 0);
    const around = { job: shortJob(why.job), span_ms: spanMs, until_ms: why.due_ms + Math.round(0.6 * spanMs) };
    return (
        <>
            <h1><JobLink job={why.job} /> {row?.part_text} <span class="quiet">{time(why.due_ms, now)}</span></h1>
            <p class="outcome"><State word={outcome} /> {reason !== outcome && reason && <>· <Sentence text={localised(reason, now)} /></>}</p>
            <div class="columns">
                <div>
                    <Facts facts={factsOf(answer, now)} />
                    <p><a href={linkTo("timeline", "", around)}>See it on the timeline</a></p>
                    <Runs title="Ran more than once" aside={count(doubles.length, "run")} rows={doubles} shown={row?.run} now={now} />
                    <Runs title="Parts" rows={partsOf(answer, "run")} shown={row?.run} now={now} />
                    <Story lines={partsOf(answer, "story")} now={now} />
                </div>
                {hasLog && <Log key={run} run={run} outcome={outcome} />}
            </div>
        </>
    );
}

export function Run({ route: { subject, query } }) {
    const job = wholeJob(subject), dueMs = useRef();
    const on = (name, data) => name === "member" || (name === "run" && data.job === job && (data.due_ms === dueMs.current || data.run === query.run));
    const asked = useLoad(JSON.stringify([job, query]), (signal) => askAbout(job, query, signal), { on, everyMs: 5000 });
    dueMs.current = asked.answer?.why.due_ms;
    return (
        <>
            {asked.answer ? <Told answer={asked.answer} named={query.run} /> : <h1>{shortJob(job)}</h1>}
            <Caveat of={asked} />
        </>
    );
}
