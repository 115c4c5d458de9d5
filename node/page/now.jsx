// now.jsx - the first view: what needs a person, then the nodes, what runs, what is next, what has ended.
import { ask, partsOf } from "./api.js";
import { Findings } from "./findings.jsx";
import { kinds, nowMs, useAsk, useLoad } from "./live.js";
import { inOrder, isUnwell, troubleOf } from "./nodes.jsx";
import { Caveat, JobLink, NodeLink, Relative, Section, State, Table } from "./parts.jsx";
import { linkTo } from "./route.js";
import { RUN_FIELDS, RunTable, TurnTable, runsOf } from "./rows.jsx";
import { SIGNS, clock, count, number, toneOf } from "./words.js";

const ROW_COUNT = 8, NODE_COUNT = 24, HOUR_MS = 3600000;

function Head({ node }) {
    const away = node.members_dead, all = node.members_alive + node.members_suspect + away;
    return (
        <>
            <h1>{node.findings.length ? <State word="This needs you" tone="bad" /> : <State word="All is well" tone="good" />}</h1>
            <p class="quiet summary">
                {count(all, "machine")}{away > 0 && `, ${away} away`}{node.drained && ", this one drained"};{" "}
                {count(node.jobs, "job")}{node.jobs_paused > 0 && `, ${number(node.jobs_paused)} paused`}
            </p>
            <Findings findings={node.findings} />
        </>
    );
}

function Nodes() {
    const fields = "node,name,state,self,isolated,takes_work,clock_trusted,silent_ms,copy_address";
    const asked = useAsk("/v1/members", { fields }, { on: kinds("member") });
    const members = inOrder(partsOf(asked.answer, "member")).filter(({ state }) => state !== "left");
    return (
        <Section title="Nodes" aside={members.length > NODE_COUNT && <a href={linkTo("nodes")}>all {members.length}</a>}>
            <Caveat of={asked} />
            <ul class="chips">
                {members.slice(0, NODE_COUNT).map((member) => {
                    const tone = member.state === "alive" && isUnwell(member) ? "warn" : toneOf(member.state);
                    return (
                        <li key={member.node}>
                            <span class={`state ${tone}`}><i role="img" aria-label={member.state}>{SIGNS[tone]}</i></span>
                            <NodeLink name={member.name} /> <span class="quiet">{troubleOf(member)}</span>
                        </li>
                    );
                })}
            </ul>
        </Section>
    );
}

function Running() {
    const asked = useAsk("/v1/queue", { limit: ROW_COUNT }, { on: kinds("run", "member"), everyMs: 5000 });
    const turns = partsOf(asked.answer, "turn").sort((a, b) => (b.state === "running") - (a.state === "running"));
    const sum = (name) => partsOf(asked.answer, "queue").reduce((total, queue) => total + queue[name], 0);
    const counts = ["running", "frozen", "waiting"].filter(sum).map((name) => `${number(sum(name))} ${name}`);
    return (
        <Section title="Running" aside={counts.join(", ")}>
            <TurnTable turns={turns.slice(0, ROW_COUNT)} />
            {asked.answer && !turns.length && <p class="quiet">Nothing runs.</p>}
            <Caveat of={asked} />
        </Section>
    );
}

function NextHour() {
    const fields = "job,when,owner,next_ms,match_count";
    const load = (signal) => ask("/v1/jobs", { at_ms: nowMs() + HOUR_MS, limit: ROW_COUNT, local: true, fields }, { signal });
    const asked = useLoad("next", load, { on: kinds("run", "job", "member"), everyMs: 5000 });
    const jobs = partsOf(asked.answer, "job"), [tally] = partsOf(asked.answer, "tally");
    return (
        <Section title="The next hour" aside={jobs.length > 0 && count(tally.match_count, "job")}>
            <Table rows={jobs} keyOf={({ job }) => job} columns={[
                ["Due", (job) => <>{clock(job.next_ms)} <span class="quiet"><Relative atMs={job.next_ms} /></span></>, "tight due"],
                ["Job", ({ job }) => <JobLink job={job} />],
                ["When", ({ when }) => when, "wide"],
                ["Owner", ({ owner }) => <NodeLink name={owner} />],
            ]} />
            {asked.answer && !jobs.length && <p class="quiet">Nothing is due.</p>}
            <Caveat of={asked} />
        </Section>
    );
}

function Lately() {
    const ended = (name, run) => name === "run" && run.status !== "open";
    const asked = useAsk("/v1/runs", { limit: 5 * ROW_COUNT, fields: RUN_FIELDS }, { on: ended, everyMs: 5000 });
    const runs = runsOf(asked.answer).filter(({ status }) => status !== "open").slice(0, ROW_COUNT);
    return (
        <Section title="Lately" aside={<a href={linkTo("timeline")}>timeline</a>}>
            <RunTable runs={runs} hasJob />
            {asked.answer && !runs.length && <p class="quiet">Nothing has ended lately.</p>}
            <Caveat of={asked} />
        </Section>
    );
}

export const NoJobs = () => (
    <p>There are no jobs yet. <code>katydid add hello --every 1m -- date</code> makes one,
        and <code>katydid import crontab</code> carries over those you have.</p>
);

export function Now({ status }) {
    const [node] = partsOf(status.answer, "status");
    return (
        <>
            {node ? <Head node={node} /> : <Caveat of={status} />}
            <Nodes />
            {node?.jobs === 0 ? <Section title="Jobs"><NoJobs /></Section> : (
                <div class="columns"><div><Running /><NextHour /></div><Lately /></div>
            )}
        </>
    );
}
