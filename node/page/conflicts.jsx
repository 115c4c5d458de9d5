// conflicts.jsx - problems that only an operator can resolve: duplicate runs, edit conflicts, cloned nodes and unsent
// alerts.
import { ask, itemsOf } from "./api.js";
import { Findings, findingOf } from "./findings.jsx";
import { kinds, nowMs, useQuery, useLoad } from "./live.js";
import { LoadState, JobLink, NodeLink, Section, Sentence, State, Table } from "./components.jsx";
import { linkTo, linkToRun } from "./route.js";
import { RUN_FIELDS, timeOf } from "./rows.jsx";
import { count, number, outcomeOf, time } from "./format.js";

const ROW_COUNT = 50, RUN_COUNT = 100, DAY_COUNT = 30;

const ProblemSection = ({ title, total, asked, none, advice, children }) => (
    <Section title={title} aside={total || ""}>
        {total ? <p class="quiet"><Sentence text={advice} /></p> : asked.answer && <p><State word={none} tone="good" /></p>}
        {children}
        <LoadState of={asked} />
    </Section>
);

// Groups duplicate runs by due time.
function groupsOf(runs) {
    const groups = new Map();
    for (const run of runs) {
        const first = run.duplicate_of || run.run;
        groups.set(first, [...(groups.get(first) ?? []), run]);
    }
    return [...groups.values()].filter((group) => group.length > 1 || group[0].duplicate_of);
}

function Duplicates() {
    const parameters = () => ({ duplicates: true, since_ms: nowMs() - DAY_COUNT * 86400000, limit: RUN_COUNT, fields: RUN_FIELDS });
    const asked = useLoad("doubles", (signal) => ask("/v1/runs", parameters(), { signal }), { on: kinds("member") });
    const groups = groupsOf(itemsOf(asked.answer, "run"));
    const total = groups.length && `${groups.length < ROW_COUNT ? "" : "the last "}${count(Math.min(groups.length, ROW_COUNT), "due time")}`;
    return (
        <ProblemSection title="Duplicate runs" total={total} asked={asked} none={`No duplicate runs in the last ${DAY_COUNT} days.`}
            advice="During a network partition, each side runs the job. Check whether the extra run did harm. To prevent it, run `katydid set JOB --at-most-once`.">
            <Table rows={groups.slice(0, ROW_COUNT)} keyOf={([run]) => run.run} columns={[
                ["Due", ([run]) => time(timeOf(run), nowMs()), "when"],
                ["Job", ([run]) => <JobLink job={run.job} />],
                ["Runs", (runs) => runs.map((run) => <a class="double" href={linkToRun(run)}><State word={outcomeOf(run)} /> on {run.node}</a>)],
            ]} />
        </ProblemSection>
    );
}

function EditConflicts() {
    const parameters = { conflicts: true, local: true, limit: ROW_COUNT, fields: "name,when_text,conflict_count,match_count" };
    const asked = useQuery("/v1/jobs", parameters, { on: kinds("job") });
    const total = itemsOf(asked.answer, "tally")[0]?.match_count;
    return (
        <ProblemSection title="Edit conflicts" total={total && count(total, "job")} asked={asked} none="No job has conflicting edits."
            advice="These jobs were edited concurrently. One version is in effect; the other is kept until the job is saved again. `katydid show JOB` prints both.">
            <Table rows={itemsOf(asked.answer, "job")} keyOf={({ name }) => name} columns={[
                ["Job", ({ name }) => <JobLink job={name} />],
                ["Schedule in effect", ({ when_text }) => when_text],
                ["Versions", (job) => <a href={linkTo("edit", job.name)}>choose among {number(job.conflict_count + 1)}</a>],
            ]} />
        </ProblemSection>
    );
}

function Clones({ findings }) {
    const asked = useQuery("/v1/members", { fields: "name,clone_address" }, { on: kinds("member"), everyMs: 5000 });
    const clones = itemsOf(asked.answer, "member").filter(({ clone_address }) => clone_address);
    const own = findings.filter(({ topic, subject }) => topic === "clone" && !clones.some(({ name }) => name === subject));
    const total = clones.length + own.length;
    return (
        <ProblemSection title="Clones" total={total && count(total, "node")} asked={asked} none="No cloned nodes."
            advice="A clone runs no jobs. To make it a separate node, run `katydid join --new-identity -` on it with a token from `katydid invite`.">
            <Table rows={clones} columns={[["Node", ({ name }) => <NodeLink name={name} />], ["Clone address", (member) => member.clone_address]]} />
            <Findings findings={own} />
        </ProblemSection>
    );
}

// Lists alert channels that failed to send. They are queried directly, because /v1/status truncates a long list of
// findings.
function UnsentAlerts() {
    const parameters = { search: "notify/", failed: true, limit: ROW_COUNT, fields: "name,last,problem" };
    const asked = useQuery("/v1/jobs", parameters, { on: (_, data) => (data?.job ?? data?.name)?.startsWith("notify/") });
    const findings = itemsOf(asked.answer, "job").filter(({ name }) => name.startsWith("notify/")).map(findingOf);
    const channels = useQuery("/v1/jobs", { search: "notify/", local: true, limit: 1, fields: "match_count" }, { on: kinds("job") });
    if (itemsOf(channels.answer, "tally")[0]?.match_count === 0)
        return <Section title="Unsent alerts"><p>No alert channel is configured. <code>katydid help notify</code> explains how to add one.</p></Section>;
    return (
        <ProblemSection title="Unsent alerts" total={findings.length && count(findings.length, "channel")} asked={asked}
            none="No channel has failed to send." advice="Undelivered alerts are sent when the channel works again.">
            <Findings findings={findings} />
        </ProblemSection>
    );
}

export const Conflicts = ({ status }) => (
    <>
        <h1>Conflicts</h1>
        <div class="columns">
            <div><EditConflicts /><Clones findings={itemsOf(status.answer, "status")[0]?.findings ?? []} /><UnsentAlerts /></div>
            <Duplicates />
        </div>
    </>
);
