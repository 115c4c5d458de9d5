// job.jsx - one job: how it stands, what can be done with it, whose it is and would be, and its runs.
import { useState } from "preact/hooks";
import { partsOf, turnsOf } from "./api.js";
import { kinds, nowMs, useAsk } from "./live.js";
import { Caveat, Facts, Lines, NodeLink, Relative, Section, Sentence, State } from "./parts.jsx";
import { Outcome, ReadOnly, usePerson, useSigning } from "./person.jsx";
import { TURN_COUNT } from "./retries.js";
import { linkTo } from "./route.js";
import { RUN_FIELDS, RunTable, Strip, runsOf } from "./rows.jsx";
import { shortJob, time } from "./words.js";

const RUN_COUNT = 25;
const FIELDS = "name,version,when_text,where_text,owner,keepers,paused,next_times,last,problem,needs_attention,conflict_count";

// The jobs that run on any node; of one job, or of all. A job's own `running` is about the node that was asked.
export function useRunning(job) {
    const on = (name, data) => name === "member" || (name === "run" && (!job || data.job === job));
    const { answer } = useAsk("/v1/queue", { job, limit: job ? 1 : TURN_COUNT, fields: "runs,job,state" }, { on, everyMs: 5000 });
    return new Set(turnsOf(answer).filter(({ state }) => state === "running").map((turn) => turn.job));
}

export function JobState({ job, running }) {
    if (running.has(job.name)) return <State word="running" />;
    if (!job.last?.outcome) return <span class="quiet">not yet</span>;
    return <><State word={job.last.outcome} /> <span class="quiet"><Relative atMs={Math.min(job.last.due_ms, nowMs())} /></span></>;
}

function Actions({ job }) {
    const person = usePerson(), signing = useSigning(), { name } = job;
    const act = (action, done) => () => signing.sign(action, { job: job.name }, done);
    if (!person?.canSign) return <ReadOnly person={person} command={`katydid edit ${name}`} />;
    return (
        <>
            <div class="tools">
                <button onClick={act("run", `${name} was told to run.`)}>Run now</button>
                <button onClick={job.paused ? act("resume", `${name} goes on.`) : act("pause", `${name} is paused.`)}>
                    {job.paused ? "Resume" : "Pause"}
                </button>
                <a class="button" href={linkTo("edit", name)}>Edit</a>
            </div>
            <Outcome of={signing} />
        </>
    );
}

// Who would own it without a node: at first without its owner.
function Heir({ job }) {
    const [chosen, setChosen] = useState(""), dead = chosen || job.owner;
    const members = partsOf(useAsk("/v1/members", { fields: "name,state" }, { on: kinds("member") }).answer, "member");
    const asked = useAsk("/v1/owner", { job: job.name, names: dead }, { on: kinds("member", "job") });
    const [heir] = partsOf(asked.answer, "owner");
    const names = new Set([dead, ...members.filter(({ state }) => state === "alive").map(({ name }) => name)]);
    if (heir?.per_node) return "each of its nodes runs it for itself; nobody stands in";
    return (
        <span class="heir">
            <select aria-label="The node that dies" value={dead} onChange={({ target }) => setChosen(target.value)}>
                {[...names].sort().map((name) => <option key={name}>{name}</option>)}
            </select>{" "}
            <output>
                {asked.error?.message}
                {heir && !heir.owner && <State word="nobody could run it" tone="warn" />}
                {heir?.owner && <><NodeLink name={heir.owner} /> would {heir.owner === job.owner ? "keep it" : "take it over"}</>}
            </output>
        </span>
    );
}

function Definition({ job }) {
    const asked = useAsk("/person/job", { job: job.name }, { on: (name, data) => name === "job" && data.name === job.name, everyMs: 60000 });
    return (
        <Section title="Definition" aside={asked.answer && `version ${job.version}, signed by ${asked.answer.by}`}>
            {asked.answer && <Lines text={asked.answer.text} />}
            <Caveat of={asked} />
        </Section>
    );
}

const nextTimes = ({ next_times }) =>
    next_times?.map(Date.parse).map((atMs) => <div>{time(atMs, nowMs())} <span class="quiet"><Relative atMs={atMs} /></span></div>);

export function Job({ subject }) {
    const name = shortJob(subject), person = usePerson(), running = useRunning(name);
    const pace = { on: (kind, data) => kind === "member" || (data?.job ?? data?.name) === name, everyMs: 5000 };
    const asked = useAsk("/v1/job", { job: name, fields: FIELDS }, pace);
    const history = useAsk("/v1/runs", { job: name, limit: RUN_COUNT, fields: RUN_FIELDS }, pace);
    const told = partsOf(asked.answer, "job").find(({ when_text }) => when_text), runs = runsOf(history.answer);
    const job = told && { ...told, name }; // the buttons sign for the job in the heading, whichever the agent tells of
    return (
        <>
            <h1>{name} {job?.paused && <small class="state warn">paused</small>}</h1>
            {job ? <Actions job={job} /> : <Caveat of={asked.answer ? { error: new Error(asked.answer.end.text) } : asked} />}
            {job?.problem && <p class={`note ${job.needs_attention ? "bad" : ""}`}><Sentence text={job.problem} /></p>}
            {job?.conflict_count > 0 && (
                <p class="note warn">It was changed in two places at once. <a href={linkTo("edit", name)}>Settle it</a></p>
            )}
            <div class="columns around">
                {job && (
                    <Section title="Schedule">
                        <Facts facts={[
                            ["When", job.when_text],
                            ["Where", job.where_text],
                            ["Last", <JobState job={job} running={running} />],
                            [job.paused ? "Next, if resumed" : "Next", nextTimes(job)],
                            ["Owner", job.owner ? <NodeLink name={job.owner} /> : "nobody"],
                            ["Records at", job.keepers.join(", ")],
                            ["If this dies", job.owner && <Heir job={job} />],
                        ]} />
                    </Section>
                )}
                {(job || runs.length > 0) && (
                    <Section title="Runs" aside={<Strip runs={runs} />}>
                        <RunTable runs={runs} />
                        {history.answer && !runs.length && <p class="quiet">Nothing has been due yet.</p>}
                        <Caveat of={history} />
                    </Section>
                )}
                {job && person?.isServed && <Definition job={job} />}
            </div>
        </>
    );
}
