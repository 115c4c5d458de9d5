// job.jsx - the view of one job: status, actions, dependencies, current and failover owner, and its history.
import { useRef, useState } from "preact/hooks";
import { ask, itemsOf } from "./api.js";
import { ChainGrid } from "./chain_grid.jsx";
import { JobGraph, useGraph } from "./graph.jsx";
import { Grid } from "./grid.jsx";
import { JobState, useRunning } from "./job_state.jsx";
import { kinds, nowMs, useLoad, useQuery } from "./live.js";
import { LoadState, Facts, Lines, NodeLink, Relative, Section, Sentence, State } from "./components.jsx";
import { tasksOf } from "./node_health.js";
import { Confirm, Outcome, ReadOnly, useOperator, useSigning } from "./operator.jsx";
import { linkTo } from "./route.js";
import { RUN_FIELDS, RunTable, Strip, loadRunsBackTo, runsOf } from "./rows.jsx";
import { RUN_FORM_FIELDS, RunForm, needsRunForm } from "./run_form.jsx";
import { Trends } from "./trends.jsx";
import { Versions } from "./versions.jsx";
import { canRetry, isFinal, isService, shortJob, size, time, transientPrefixOf } from "./format.js";

const ROW_COUNT = 15;
// The history has up to RUN_COUNT runs, or fewer if they have more than TASK_COUNT tasks. "Load older runs" multiplies both.
const RUN_COUNT = 100, RUN_COUNT_MIN = 2, TASK_COUNT = 300, MORE_FACTOR = 10;
const HISTORY_FIELDS = `${RUN_FIELDS},root,reason_clauses,jitter_ms,task,tasks`;
const FIELDS = "name,version,when_text,where_text,guarantee,owner,replicas,paused,next_times,last,health,retry,state_unknown,problem,needs_attention,conflict_count,streams,attached_bytes,spread,rolling,rollout";

// Loads the job's latest runs with their tasks. The answer's `hasMore` is true if older runs were left out.
function useHistory(job, factor, refresh) {
    const taskCount = useRef(0), widestOf = (answer) => Math.max(1, ...itemsOf(answer, "run").map((run) => run.task_count));
    return useLoad(`${job} ${factor}`, async (signal) => {
        taskCount.current ||= widestOf(await loadRunsBackTo((run) => run.task_count > 1, { job, fields: "task_count" }, signal));
        const limit = factor * Math.max(RUN_COUNT_MIN, Math.min(RUN_COUNT, Math.floor(TASK_COUNT / taskCount.current)));
        const answer = await ask("/v1/runs", { job, limit, fields: HISTORY_FIELDS }, { signal });
        taskCount.current = Math.max(taskCount.current, widestOf(answer));
        return { ...answer, hasMore: itemsOf(answer, "run").length >= limit };
    }, { ...refresh, keeps: true });
}

const Runs = ({ runs, history, onLoadMore }) => (
    <Section title="Runs" aside={<Strip runs={runs} />}>
        <RunTable runs={runs} limit={ROW_COUNT} />
        {history.answer && !runs.length && <p class="quiet">No runs yet.</p>}
        <div class="tools">{history.answer?.hasMore && onLoadMore && <button onClick={onLoadMore}>Load older runs</button>}</div>
        <LoadState of={history} />
    </Section>
);

function Actions({ job, runs, running, session }) {
    const signing = useSigning(), { name } = job, [last] = runs;
    const [isAsking, setAsking] = useState(false);
    const run = (options) => signing.sign("run", { job: name, ...options }, `Requested a run of ${name}.`, () => void setAsking(false));
    const remove = () => signing.sign("delete", { job: name }, `Deleted ${name}.`, () => linkTo("jobs"));
    const act = (action, done) => () => signing.sign(action, { job: job.name }, done);
    const cancel = <button disabled={!running.has(name) && runs.every(isFinal)} onClick={act("cancel", `Requested the cancellation of the runs of ${name}.`)}>{isService(job) ? "Restart everywhere" : "Cancel runs"}</button>;
    if (transientPrefixOf(name)) return session?.canSign && <><div class="tools">{cancel}</div><Outcome of={signing} /></>;
    if (!session?.canSign) return <ReadOnly session={session} command={`katydid edit ${name}`} />;
    return (
        <>
            <div class="tools">
                {!isService(job) && (needsRunForm(job)
                    ? <button aria-expanded={isAsking} onClick={() => setAsking(!isAsking)}>Run now…</button>
                    : <button onClick={() => run()}>Run now</button>)}
                <button onClick={job.paused ? act("resume", `${name} is resumed.`) : act("pause", `${name} is paused.`)}>
                    {job.paused ? "Resume" : "Pause"}
                </button>
                <a class="button" href={linkTo("edit", name)}>Edit</a>
                {cancel}
                {last?.reason_clauses.some(({ code }) => code === "rollout_stopped")
                    ? <button onClick={act("resume", "Requested that the rollout continues.")}>Continue rollout</button>
                    : !isService(job) && <button disabled={!last || !canRetry(last)} onClick={act("retry", `Requested a retry of ${name}.`)}>Retry last run</button>}
                <Confirm label="Delete" question={`Delete ${name} on all nodes? Its runs are kept, and History can restore it.`} onConfirm={remove} />
            </div>
            {isAsking && <RunForm job={job} isBusy={signing.isBusy} onRun={run} onClose={() => setAsking(false)} />}
            <Outcome of={signing} />
        </>
    );
}

// Shows which node would own the job if the selected node failed. The current owner is selected initially.
function Failover({ job }) {
    const [chosen, setChosen] = useState(""), dead = chosen || job.owner;
    const members = itemsOf(useQuery("/v1/members", { fields: "name,state" }, { on: kinds("member") }).answer, "member");
    const asked = useQuery("/v1/owner", { job: job.name, names: dead }, { on: kinds("member", "job") });
    const [heir] = itemsOf(asked.answer, "owner");
    const names = new Set([dead, ...members.filter(({ state }) => state === "alive").map(({ name }) => name)]);
    if (heir?.per_node) return "no failover: each node runs this job independently";
    return (
        <span class="heir">
            <select aria-label="Node assumed to fail" value={dead} onChange={({ target }) => setChosen(target.value)}>
                {[...names].sort().map((name) => <option key={name}>{name}</option>)}
            </select>{" "}
            <output>
                {asked.error?.message}
                {heir && !heir.owner && <State word="no other node could run it" tone="warn" />}
                {heir?.owner && <><NodeLink name={heir.owner} /> would {heir.owner === job.owner ? "keep it" : "take it over"}</>}
            </output>
        </span>
    );
}

function Definition({ job }) {
    const asked = useQuery("/person/job", { job: job.name }, { on: (name, data) => name === "job" && data.name === job.name, everyMs: 60000 });
    return (
        <Section title="Definition" aside={asked.answer && `version ${job.version}, signed by ${asked.answer.by}`}>
            {asked.answer && <Lines text={asked.answer.text} />}
            <LoadState of={asked} />
        </Section>
    );
}

const nextTimes = ({ next_times }) =>
    next_times?.map(Date.parse).map((atMs) => <div>{time(atMs, nowMs())} <span class="quiet"><Relative atMs={atMs} /></span></div>);

const streamsOf = ({ streams }) => streams?.map((stream) => (
    <div key={stream.node}>
        <NodeLink name={stream.node} />: {stream.line_count} line{stream.line_count !== 1 && "s"} since {time(Date.parse(stream.since), nowMs())}
        {stream.last_line_at && <>, the last <Relative atMs={Math.min(Date.parse(stream.last_line_at), nowMs())} /></>}
        {stream.last_error && <div class="quiet">standard error, {time(Date.parse(stream.last_error_at), nowMs())}: {stream.last_error}</div>}
    </div>
));

const Schedule = ({ job, running }) => (
    <Section title={isService(job) ? "Service" : "Schedule"}>
        <Facts facts={[
            ["When", job.when_text],
            ["Where", job.where_text],
            ["Stream", streamsOf(job)],
            ["Attached files", job.attached_bytes && size(job.attached_bytes)],
            ["Guarantee", job.guarantee === "at-most-once" && <>at most once, if the <a href={linkTo("nodes")}>voters</a> agree</>],
            [isService(job) ? "State" : "Last run", <JobState job={job} running={running} />],
            [job.paused ? "Next, if resumed" : "Next", !isService(job) && nextTimes(job)],
            ["Owner", job.spread === "all" && (job.rollout || !job.rolling) ? "each node schedules its own task" : job.owner ? <NodeLink name={job.owner} /> : "none"],
            ["Replicas", job.replicas.join(", ")],
            ["If a node fails", job.owner && <Failover job={job} />],
        ]} />
    </Section>
);

function Dependencies({ job, runs }) {
    const graph = useGraph(job);
    return <>{(graph.components.length > 0 || graph.isPartial) && <ChainGrid job={job} runs={runs} />}<JobGraph job={job} graph={graph} /></>;
}

export function Job({ subject }) {
    const name = shortJob(subject), session = useOperator(), running = useRunning(name);
    const refresh = { on: (kind, data) => kind === "member" || (data?.job ?? data?.name) === name, everyMs: 5000 };
    const asked = useQuery("/v1/job", { job: name, fields: `${FIELDS},${RUN_FORM_FIELDS}` }, refresh);
    const [factor, setFactor] = useState(1), history = useHistory(name, factor, refresh);
    const found = itemsOf(asked.answer, "job").find(({ when_text }) => when_text), runs = runsOf(history.answer);
    // The buttons must sign for the job named in the heading, whatever name the agent returns.
    const job = found && { ...found, name };
    return (
        <>
            <div class="heading">
                <h1>{name} {job?.paused && <small class="state warn">paused</small>}</h1>
                {!transientPrefixOf(name) && <a href={linkTo("history", name)}>History</a>}
            </div>
            {job ? <Actions job={job} runs={runs} running={running} session={session} /> : <LoadState of={asked.answer ? { error: new Error(asked.answer.end.text) } : asked} />}
            {job?.problem && <p class={`note ${job.needs_attention ? "bad" : ""}`}><Sentence text={job.problem} /></p>}
            {job?.conflict_count > 0 && (
                <p class="note warn">This job has conflicting edits. <a href={linkTo("edit", name)}>Resolve the conflict</a></p>
            )}
            {job?.rollout && <Versions job={job} session={session} />}
            {job && <Dependencies job={name} runs={runs} />}
            {!job?.rollout && <><Grid runs={runs} /><Trends runs={runs} /></>}
            <div class="columns">
                {job && <div><Schedule job={job} running={running} />{session?.isServed && <Definition job={job} />}</div>}
                {(job || runs.length > 0) && <Runs runs={job?.rollout ? tasksOf(history.answer) : runs} history={history} onLoadMore={factor === 1 && (() => setFactor(MORE_FACTOR))} />}
            </div>
        </>
    );
}
