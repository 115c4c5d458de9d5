// run.jsx - the view of one run, or of a due time without a run. Route: #/run/JOB?at_ms=&run=; the default is the
// latest.
import "./timeline.css";
import { useRef, useState } from "preact/hooks";
import { ask, blobOf, itemsOf, queueEntriesOf, request, runsWithTasks } from "./api.js";
import { useLoad, useNow } from "./live.js";
import { Download, Log } from "./log.jsx";
import { LoadState, Facts, JobLink, Linked, NodeLink, Section, Sentence, State, Table } from "./components.jsx";
import { Outcome, useOperator, useSigning } from "./operator.jsx";
import { loadRetries } from "./retries.js";
import { linkTo, linkToRun } from "./route.js";
import { canRetry, compareNames, count, duration, isFinal, outcomeOf, shortJob, size, stateOf, time, transientPrefixOf, worstFirst } from "./format.js";

// Returns the response of /v1/why, extended with `row` (the run's record), `retry` (a later attempt that is running),
// `parent` (the run, if `row` is a task), `waitsFor` and `duplicates` (all runs of the due time, if there were several).
async function loadRun(job, { at_ms, run }, signal) {
    const runs = async (parameters) => runsWithTasks(await ask("/v1/runs", { job, ...parameters }, { signal }));
    const dueMs = at_ms ?? (run && (await runs({ run }))[0]?.due_ms);
    if (run && !dueMs) throw Object.assign(new Error("Run not found; `katydid runs` lists the stored runs."), { status: 404 });
    const answer = await ask("/v1/why", { job, at_ms: dueMs, run }, { signal }), [why] = itemsOf(answer, "why");
    const window = { since_ms: why.due_ms, until_ms: why.due_ms, limit: 200 }, rows = why.is_due ? await runs(window) : [];
    const duplicates = rows.some((row) => row.duplicate_count) ? await runs({ ...window, duplicates: true }) : [];
    const retries = await loadRetries(rows, signal), named = run && [...rows, ...duplicates, ...retries].find((row) => row.run?.startsWith(run));
    const row = named || rows.find((one) => one.run === why.run), retry = retries.find((one) => one !== row && one.task === row?.task);
    const parent = rows.find((one) => one.tasks.includes(row));
    const isWaiting = row?.node && !row.started_ms && !row.outcome;
    const queue = isWaiting ? await ask("/v1/queue", { job, names: row.node }, { signal }).then(queueEntriesOf, () => []) : [];
    const waitsFor = queue.find((entry) => entry.run === row.run)?.waits_for;
    return { ...answer, why, row, parent, retry, waitsFor, duplicates: duplicates.filter((one) => one.task === row?.task || row?.task_count) };
}

const tookMs = (row, now) => Math.max(0, (row.ended_ms || now) - row.started_ms);

function factsOf({ why, row }, now) {
    const isExplained = !row || row.run === why.run; // otherwise the view shows one task or another attempt
    const lateMs = row?.started_ms - why.triggered_ms - row?.jitter_ms;
    const start = [row?.jitter_ms && `${duration(row.jitter_ms)} of jitter`, row?.isRetry ? "retry" : lateMs > 0 && `${duration(lateMs)} late`].filter(Boolean);
    const filesBytes = row?.run && (row.tasks ?? []).reduce((sum, task) => sum + task.files_bytes, row.files_bytes);
    const near = (atMs) => atMs > 0 && <a href={linkToRun({ job: why.job, due_ms: atMs })}>{time(atMs, now)}</a>;
    return [
        ["Due", why.is_due && `${time(why.triggered_ms, now)}${why.trigger?.text ? `, ${why.trigger.text}` : ""}`],
        ["Started by", why.manual_retry && "manual retry"],
        ["Previous due time", !why.is_due && near(why.before_ms)],
        ["Next due time", !why.is_due && near(why.after_ms)],
        ["Node", row?.started_ms && row.node && <NodeLink name={row.node} />],
        ["Owner", why.owner && (!row?.started_ms || why.owner !== row.node) && <NodeLink name={row?.owner || why.owner} />],
        ["Started", row?.started_ms && [time(row.started_ms, now), ...start].join(", ")],
        [row?.ended_ms ? "Duration" : "Running for", row?.started_ms && (row.ended_ms || !row.outcome) && duration(tookMs(row, now))],
        ["Attempt", row?.attempt > 1 && row.attempt],
        ["Voters", isExplained && why.voters.length > 0 && why.voters.map((name, i) => <>{i > 0 && ", "}<NodeLink name={name} /></>)],
        ["Fencing token", isExplained && why.fence && <code>{why.fence}</code>],
        ["Used", [row?.cpu_ms && `${duration(row.cpu_ms)} of CPU`, row?.memory_bytes && `${size(row.memory_bytes)} of memory`].filter(Boolean).join(", ")],
        ["Collected files", filesBytes && <>{size(filesBytes)}: <code>katydid fetch {row.run.slice(0, 8)}</code></>],
        ["Frozen", row?.frozen_ms && duration(row.frozen_ms)],
        ["Run", row?.run && <code>{row.run.slice(0, 8)}</code>],
    ];
}

// A list of tasks that is too long to be shown whole starts with the unsuccessful ones.
const TASK_COUNT = 25;
const inOrder = (tasks) => (tasks.length > TASK_COUNT ? [...tasks].sort((a, b) => worstFirst(a, b) || compareNames(a.task, b.task)) : tasks);

const Runs = ({ title, aside, rows, shown, now }) => rows.length > 0 && (
    <Section title={title} aside={aside}>
        <Table rows={rows} limit={TASK_COUNT} columns={[
            ["Run", (row) => {
                const name = row.task ?? row.run?.slice(0, 8);
                return row.run && row.run !== shown ? <a href={linkToRun(row)}>{name}</a> : name;
            }, "tight"],
            ["Outcome", (row) => <State word={stateOf(row)} />],
            ["Node", (row) => <NodeLink name={row.node} />],
            ["Duration", (row) => row.started_ms > 0 && duration(tookMs(row, now)), "tight"],
            ["Reason", (row) => (row.outcome || !row.run) && row.reason, "wide"],
        ]} />
    </Section>
);

// The entry for the start of an attempt links to that attempt's log.
function Line({ line, why }) {
    const run = line.what_code === "log_run_started" && line.what_clauses[0].run;
    return <Linked text={line.what ?? ""} word={run} link={run && linkToRun({ ...why, run })} />;
}

function EventLog({ lines, why, now }) {
    const [showsAll, setShowsAll] = useState(false), plain = lines.filter((line) => !line.is_internal);
    const shown = showsAll || !plain.length ? lines : plain;
    const toggle = <button class="link" onClick={() => setShowsAll(!showsAll)}>{showsAll ? "hide" : "show"} internal events</button>;
    return lines.length > 0 && (
        <Section title="Event log" class="event-log" aside={plain.length > 0 && plain.length < lines.length && toggle}>
            <Table rows={shown} columns={[
                ["When", (line) => time(line.at_ms, now)],
                ["Node", (line) => <NodeLink name={line.node} />],
                ["Event", (line) => <span class={line.is_internal ? "quiet" : ""}><Line line={line} why={why} /></span>],
            ]} />
        </Section>
    );
}

const DATA_SHOWN_BYTES = 2000, DATA_RELOAD_MS = 3600000;

// Returns the size of a run's data and its beginning, in which invisible characters are escaped.
async function loadData(parameters, signal) {
    const data = await blobOf(await request("/v1/data", parameters, { signal }));
    const escaped = (char) => `\\u{${char.codePointAt(0).toString(16)}}`;
    return { sizeBytes: data.size, text: (await data.slice(0, DATA_SHOWN_BYTES).text()).replace(/[^\P{C}\n\t]/gu, escaped) };
}

function Data({ job, row: { cause, outcome } }) {
    const { answer, error } = useLoad(`${cause} ${outcome}`, (signal) => loadData({ job, cause }, signal), { everyMs: DATA_RELOAD_MS });
    if (!answer?.sizeBytes) return error && <Section title="Data"><LoadState of={{ error }} /></Section>;
    const download = <Download path="/v1/data" parameters={{ job, cause }} name={`${job}-${cause.slice(0, 8)}.data`} />;
    return (
        <Section title="Data" class="data" aside={<>{size(answer.sizeBytes)} {download}</>}>
            <pre>{answer.text}{answer.sizeBytes > DATA_SHOWN_BYTES && "…"}</pre>
        </Section>
    );
}

// A run on every node has no id, so it is retried through one of its tasks, and cancelled with all runs of its job.
function Actions({ job, answer: { why, row, parent, retry }, afterRetry }) {
    const session = useOperator(), signing = useSigning();
    if (!row || !session?.canSign) return null;
    const run = (retry ?? row).run, failed = parent?.run ?? row.run ?? why.tasks.find((task) => task.run && canRetry(task))?.run;
    const on = parent && !parent.run ? row.node : undefined;
    const cancel = () => signing.sign("cancel", run ? { run } : { job }, "Requested the cancellation.");
    const repeat = () => signing.sign("retry", { run: failed, job, on }, "Requested a retry.", afterRetry);
    return (
        <>
            <div class="tools">
                {!isFinal(row) && <button onClick={cancel}>{run ? "Cancel run" : `Cancel all runs of ${job}`}</button>}
                {canRetry(row) && failed && !transientPrefixOf(job) && <button onClick={repeat}>{on ? `Retry on ${on}` : row.task_count || row.is_task ? "Retry failed tasks" : "Retry"}</button>}
            </div>
            <Outcome of={signing} />
        </>
    );
}

const stateOfAnswer = ({ why, row }) => (row ? stateOf(row) : why.retrying ? "retrying" : why.outcome ?? (why.is_due ? "no outcome yet" : "not due"));

// Shows what the run waits for, its buttons and its log. afterRetry(), if given, returns the link to go to.
function Progress({ job, answer, named, afterRetry }) {
    const { row, retry } = answer, outcome = stateOfAnswer(answer);
    const run = named ?? row?.run, isOther = named && !row?.run?.startsWith(named), hasLog = run && !row?.task_count && (row?.started_ms > 0 || isOther);
    return (
        <>
            {answer.waitsFor && <p class="note busy">On {row.node}, the run waits for {answer.waitsFor}.</p>}
            {retry && <p class="note busy"><a href={linkToRun(retry)}>A retry is running</a> on {retry.node}.</p>}
            {!retry && row && stateOf(row) === "retrying" && <p class="note warn">A retry is pending.</p>}
            <Actions key={run} job={job} answer={answer} afterRetry={afterRetry} />
            {hasLog && (
                <Log key={`log ${run}`} job={job} run={run} name={`${job}-${run.slice(0, 8)}`} outcome={row ? outcomeOf(row) : outcome}
                    title={isOther ? `Log of run ${run.slice(0, 8)}, another attempt` : "Log"} sizeBytes={row?.ended_ms && !isOther ? row.output_bytes : Infinity} />
            )}
        </>
    );
}

function RunDetails({ job, answer, named }) {
    const { why, row, duplicates } = answer, now = useNow(), { reason } = row ?? why;
    const outcome = stateOfAnswer(answer);
    const spanMs = Math.max(60000, row?.started_ms ? 4 * ((row.ended_ms || now) - why.due_ms) : 0);
    const around = { job: why.job, span_ms: spanMs, until_ms: why.due_ms + Math.round(0.6 * spanMs) };
    return (
        <>
            <h1><JobLink job={why.job} /> {row?.task} <span class="quiet">{time(why.triggered_ms, now)}</span></h1>
            <p class="outcome"><State word={outcome} /> {reason !== outcome && reason && <>· <Sentence text={reason} /></>}</p>
            <Progress job={job} answer={answer} named={named} afterRetry={() => linkTo("jobs", job)} />
            {row?.cause && <Data job={job} row={row} />}
            <div class="columns">
                <Section title="Details" aside={<a href={linkTo("timeline", "", around)}>on the timeline</a>}>
                    <Facts facts={factsOf(answer, now)} />
                </Section>
                <div>
                    <Runs title="Duplicate runs" aside={count(duplicates.length, "run")} rows={duplicates} shown={row?.run} now={now} />
                    <Runs title="Tasks" rows={inOrder(why.tasks)} shown={row?.run} now={now} />
                    <EventLog lines={why.event_log} why={why} now={now} />
                </div>
            </div>
        </>
    );
}

function useRun(job, query) {
    const dueMs = useRef();
    const on = (name, data) => name === "member" || (name === "run" && data.job === job && (data.due_ms === dueMs.current || data.cause || data.run === query.run));
    const asked = useLoad(JSON.stringify([job, query]), (signal) => loadRun(job, query, signal), { on, everyMs: 5000 });
    dueMs.current = asked.answer?.why.due_ms;
    return asked;
}

// Shows the buttons and the log or tasks of `row`, within the view of its chain run.
export function RunOfStep({ row: { job, run, due_ms } }) {
    const asked = useRun(job, { at_ms: due_ms, run }), { answer } = asked, now = useNow();
    if (!answer) return <LoadState of={asked} />;
    return <><Progress job={job} answer={answer} named={run} /><Runs title="Tasks" rows={inOrder(answer.why.tasks)} now={now} /></>;
}

export function Run({ route: { subject, query } }) {
    const job = shortJob(subject), asked = useRun(job, query);
    return (
        <>
            {asked.answer ? <RunDetails job={job} answer={asked.answer} named={query.run} /> : <h1>{job}</h1>}
            <LoadState of={asked} />
        </>
    );
}
