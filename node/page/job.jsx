// job.jsx - the view of one job: status, actions, current and failover owner, and recent runs.
import { useState } from "preact/hooks";
import { itemsOf, queueEntriesOf } from "./api.js";
import { kinds, nowMs, useQuery } from "./live.js";
import { LoadState, Facts, Lines, NodeLink, Relative, Section, Sentence, State } from "./components.jsx";
import { Outcome, ReadOnly, useOperator, useSigning } from "./operator.jsx";
import { QUEUE_LIMIT } from "./retries.js";
import { linkTo } from "./route.js";
import { RUN_FIELDS, RunTable, Strip, runsOf } from "./rows.jsx";
import { shortJob, time } from "./format.js";

const RUN_COUNT = 25;
const FIELDS = "name,version,when_text,where_text,guarantee,owner,replicas,paused,next_times,last,health,retry,state_unknown,problem,needs_attention,conflict_count";

// Returns the names of the jobs running on any node, optionally limited to `job`. A job's `running` field cannot be
// used, because it covers only the queried node.
export function useRunning(job) {
    const on = (name, data) => name === "member" || (name === "run" && (!job || data.job === job));
    const { answer } = useQuery("/v1/queue", { job, limit: job ? 1 : QUEUE_LIMIT, fields: "runs,job,state" }, { on, everyMs: 5000 });
    return new Set(queueEntriesOf(answer).filter(({ state }) => state === "running").map((turn) => turn.job));
}

export function JobState({ job, running }) {
    if (job.health === "overdue") return <State word="overdue" />;
    if (running.has(job.name)) return <State word="running" />;
    if (job.state_unknown) return <State word="unknown" tone="warn" />;
    if (job.health === "asleep") return <State word="asleep" />;
    if (job.health === "retrying") return <><State word="retrying" /> <span class="quiet"><Relative atMs={job.retry_ms} isAhead /></span></>;
    const { last } = job;
    if (!last?.outcome) return <span class="quiet">not yet</span>;
    return (
        <>
            <State word={last.outcome} /> <span class="quiet"><Relative atMs={Math.min(last.due_ms, nowMs())} /></span>
            {last.incomplete && <div class="quiet">on one node; the others may differ</div>}
            {last.reason && <div class="quiet">{last.reason}</div>}
        </>
    );
}

function Actions({ job }) {
    const session = useOperator(), signing = useSigning(), { name } = job;
    const act = (action, done) => () => signing.sign(action, { job: job.name }, done);
    if (!session?.canSign) return <ReadOnly session={session} command={`katydid edit ${name}`} />;
    return (
        <>
            <div class="tools">
                <button onClick={act("run", `Requested a run of ${name}.`)}>Run now</button>
                <button onClick={job.paused ? act("resume", `${name} is resumed.`) : act("pause", `${name} is paused.`)}>
                    {job.paused ? "Resume" : "Pause"}
                </button>
                <a class="button" href={linkTo("edit", name)}>Edit</a>
            </div>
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

export function Job({ subject }) {
    const name = shortJob(subject), session = useOperator(), running = useRunning(name);
    const refresh = { on: (kind, data) => kind === "member" || (data?.job ?? data?.name) === name, everyMs: 5000 };
    const asked = useQuery("/v1/job", { job: name, fields: FIELDS }, refresh);
    const history = useQuery("/v1/runs", { job: name, limit: RUN_COUNT, fields: RUN_FIELDS }, refresh);
    const found = itemsOf(asked.answer, "job").find(({ when_text }) => when_text), runs = runsOf(history.answer);
    // The buttons must sign for the job named in the heading, whatever name the agent returns.
    const job = found && { ...found, name };
    return (
        <>
            <h1>{name} {job?.paused && <small class="state warn">paused</small>}</h1>
            {job ? <Actions job={job} /> : <LoadState of={asked.answer ? { error: new Error(asked.answer.end.text) } : asked} />}
            {job?.problem && <p class={`note ${job.needs_attention ? "bad" : ""}`}><Sentence text={job.problem} /></p>}
            {job?.conflict_count > 0 && (
                <p class="note warn">This job has conflicting edits. <a href={linkTo("edit", name)}>Resolve the conflict</a></p>
            )}
            <div class="columns around">
                {job && (
                    <Section title="Schedule">
                        <Facts facts={[
                            ["When", job.when_text],
                            ["Where", job.where_text],
                            ["Guarantee", job.guarantee === "at-most-once" && <>at most once, if the <a href={linkTo("nodes")}>voters</a> agree</>],
                            ["Last run", <JobState job={job} running={running} />],
                            [job.paused ? "Next, if resumed" : "Next", nextTimes(job)],
                            ["Owner", job.owner ? <NodeLink name={job.owner} /> : "none"],
                            ["Replicas", job.replicas.join(", ")],
                            ["If a node fails", job.owner && <Failover job={job} />],
                        ]} />
                    </Section>
                )}
                {(job || runs.length > 0) && (
                    <Section title="Runs" aside={<Strip runs={runs} />}>
                        <RunTable runs={runs} />
                        {history.answer && !runs.length && <p class="quiet">No runs yet.</p>}
                        <LoadState of={history} />
                    </Section>
                )}
                {job && session?.isServed && <Definition job={job} />}
            </div>
        </>
    );
}
