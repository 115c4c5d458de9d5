// now.jsx - the first view: what needs a person, then the nodes, what runs, what is next, what has ended.
import { useLayoutEffect, useState } from "preact/hooks";
import { ask, partsOf, turnsOf } from "./api.js";
import { Findings, useFindings } from "./findings.jsx";
import { kinds, listen, nowMs, useAsk, useLoad } from "./live.js";
import { TROUBLE_FIELDS, byName, inOrder, isUnwell, troubleOf } from "./nodes.jsx";
import { Caveat, JobLink, NodeLink, Relative, Section, State, Table } from "./parts.jsx";
import { linkTo } from "./route.js";
import { RUN_FIELDS, RunTable, TurnTable, endMsOf, timeOf } from "./rows.jsx";
import { SIGNS, clock, count, number, toneOf } from "./words.js";

const ROW_COUNT = 8, NODE_COUNT = 24, HOUR_MS = 3600000;

// They stop nothing, so the status has no word of them.
function Conflicts() {
    const { answer } = useAsk("/v1/jobs", { conflicts: true, local: true, limit: 1, fields: "match_count" }, { on: kinds("job"), everyMs: 60000 });
    const total = partsOf(answer, "tally")[0]?.match_count;
    return total > 0 && <p class="note warn"><a href={linkTo("settle")}>{count(total, "job was", "jobs were")} changed in two places</a> at once; one version runs</p>;
}

function Head({ node, members }) {
    const away = node.members.dead, unheard = members.filter(({ state }) => state === "unheard").length;
    const all = node.members.alive + node.members.suspect + away + unheard;
    return (
        <>
            <h1>{node.findings.length ? <State word="Needs attention" tone="bad" /> : <State word="No problems" tone="good" />}</h1>
            <p class="quiet summary">
                {count(all, "machine")}{away > 0 && `, ${number(away)} away`}{unheard > 0 && `, ${number(unheard)} never heard`}
                {node.drained && ", this one drained"};{" "}
                {count(node.jobs, "job")}{node.paused > 0 && `, ${number(node.paused)} paused`}
            </p>
            <Findings findings={useFindings(node.findings, members)} />
            <Conflicts />
        </>
    );
}

const toneOfNode = (member) => (member.state === "alive" && isUnwell(member) ? "warn" : toneOf(member.state));

// Of a large fleet each node is a cell, by name, and only those in trouble are named.
function Nodes({ members, asked }) {
    const isLarge = members.length > NODE_COUNT, named = isLarge ? members.filter(isUnwell).slice(0, ROW_COUNT) : members;
    const cell = (member) => (
        <a key={member.id} class={toneOfNode(member)} href={linkTo("nodes", member.name)} title={`${member.name} ${troubleOf(member)}`} tabIndex={-1}>
            {SIGNS[toneOfNode(member)]}
        </a>
    );
    return (
        <Section title="Nodes" aside={isLarge && <>{number(members.filter((member) => !isUnwell(member)).length)} are well · <a href={linkTo("nodes")}>all {number(members.length)}</a></>}>
            <Caveat of={asked} />
            {isLarge && <div class="strip cells" aria-hidden="true">{[...members].sort(byName).map(cell)}</div>}
            <ul class="chips">
                {named.map((member) => (
                    <li key={member.id}>
                        <span class={`state ${toneOfNode(member)}`}><i role="img" aria-label={member.state}>{SIGNS[toneOfNode(member)]}</i></span>
                        <NodeLink name={member.name} /> <span class="quiet">{troubleOf(member)}</span>
                    </li>
                ))}
            </ul>
        </Section>
    );
}

function Running() {
    const asked = useAsk("/v1/queue", { limit: ROW_COUNT }, { on: kinds("run", "member"), everyMs: 5000 });
    const turns = turnsOf(asked.answer).sort((a, b) => (b.state === "running") - (a.state === "running"));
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
    const fields = "name,when_text,owner,next,match_count";
    const load = (signal) => ask("/v1/jobs", { at_ms: nowMs() + HOUR_MS, limit: ROW_COUNT, local: true, fields }, { signal });
    const asked = useLoad("next", load, { on: kinds("run", "job", "member"), everyMs: 5000 });
    const jobs = partsOf(asked.answer, "job"), [tally] = partsOf(asked.answer, "tally");
    return (
        <Section title="The next hour" aside={jobs.length > 0 && count(tally.match_count, "job")}>
            <Table rows={jobs} keyOf={({ name }) => name} columns={[
                ["Due", (job) => <>{clock(job.next_ms)} <span class="quiet"><Relative atMs={job.next_ms} isAhead /></span></>, "tight due"],
                ["Job", ({ name }) => <JobLink job={name} />],
                ["When", ({ when_text }) => when_text, "wide"],
                ["Owner", ({ owner }) => <NodeLink name={owner} />],
            ]} />
            {asked.answer && !jobs.length && <p class="quiet">Nothing is due.</p>}
            <Caveat of={asked} />
        </Section>
    );
}

function lastEnded(runs) {
    const isSame = (a, b) => (a.run || b.run ? a.run === b.run : a.job === b.job && timeOf(a) === timeOf(b));
    const once = runs.filter((run, i) => runs.findIndex((other) => isSame(run, other)) === i);
    return once.sort((a, b) => endMsOf(b) - endMsOf(a)).slice(0, ROW_COUNT);
}

// An end is shown as it is told: to ask all nodes takes time, and their answer lacks a long run that was due long ago.
function Lately() {
    const [heard, setHeard] = useState([]), hasEnded = (run) => run.outcome && !run.is_part;
    useLayoutEffect(() => listen((name, run) => name === "run" && hasEnded(run) && setHeard((old) => lastEnded([run, ...old]))), []);
    const asked = useAsk("/v1/runs", { limit: 5 * ROW_COUNT, fields: RUN_FIELDS }, { on: kinds("member") });
    const runs = lastEnded([...heard, ...partsOf(asked.answer, "run").filter(hasEnded)]);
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
    const asked = useAsk("/v1/members", { fields: TROUBLE_FIELDS }, { on: kinds("member"), everyMs: 5000 });
    const members = inOrder(partsOf(asked.answer, "member")).filter(({ state }) => state !== "left");
    return (
        <>
            {node ? <Head node={node} members={members} /> : <Caveat of={status} />}
            <Nodes members={members} asked={asked} />
            {node?.jobs === 0 ? <Section title="Jobs"><NoJobs /></Section> : (
                <div class="columns"><div><Running /><NextHour /></div><Lately /></div>
            )}
        </>
    );
}
