// settle.jsx - what the fleet cannot put right by itself: doubles, conflicts, clones, notices that were not sent.
import { ask, partsOf } from "./api.js";
import { Findings, findingOf } from "./findings.jsx";
import { kinds, nowMs, useAsk, useLoad } from "./live.js";
import { Caveat, JobLink, NodeLink, Section, Sentence, State, Table } from "./parts.jsx";
import { linkTo, linkToRun } from "./route.js";
import { RUN_FIELDS, timeOf } from "./rows.jsx";
import { count, number, outcomeOf, time } from "./words.js";

const ROW_COUNT = 50, RUN_COUNT = 100, DAY_COUNT = 30;

const Matter = ({ title, total, asked, none, advice, children }) => (
    <Section title={title} aside={total || ""}>
        {total ? <p class="quiet"><Sentence text={advice} /></p> : asked.answer && <p><State word={none} tone="good" /></p>}
        {children}
        <Caveat of={asked} />
    </Section>
);

// The runs of each due time together.
function groupsOf(runs) {
    const groups = new Map();
    for (const run of runs) {
        const first = run.duplicate_of || run.run;
        groups.set(first, [...(groups.get(first) ?? []), run]);
    }
    return [...groups.values()].filter((group) => group.length > 1 || group[0].duplicate_of);
}

function Doubles() {
    const parameters = () => ({ duplicates: true, since_ms: nowMs() - DAY_COUNT * 86400000, limit: RUN_COUNT, fields: RUN_FIELDS });
    const asked = useLoad("doubles", (signal) => ask("/v1/runs", parameters(), { signal }), { on: kinds("member") });
    const groups = groupsOf(partsOf(asked.answer, "run"));
    const total = groups.length && `${groups.length < ROW_COUNT ? "" : "the last "}${count(Math.min(groups.length, ROW_COUNT), "due time")}`;
    return (
        <Matter title="Ran twice" total={total} asked={asked} none={`Nothing ran twice in ${DAY_COUNT} days.`}
            advice="While the fleet is split, each part runs a job. See whether twice did harm; a job that is pinned with `--node` runs there alone.">
            <Table rows={groups.slice(0, ROW_COUNT)} keyOf={([run]) => run.run} columns={[
                ["Due", ([run]) => time(timeOf(run), nowMs()), "when"],
                ["Job", ([run]) => <JobLink job={run.job} />],
                ["Runs", (runs) => runs.map((run) => <a class="double" href={linkToRun(run)}><State word={outcomeOf(run)} /> on {run.node}</a>)],
            ]} />
        </Matter>
    );
}

function Conflicts() {
    const parameters = { conflicts: true, local: true, limit: ROW_COUNT, fields: "name,when_text,conflict_count,match_count" };
    const asked = useAsk("/v1/jobs", parameters, { on: kinds("job") });
    const total = partsOf(asked.answer, "tally")[0]?.match_count;
    return (
        <Matter title="Conflicts" total={total && count(total, "job")} asked={asked} none="No job was changed in two places at once."
            advice="Changed in two places at once: one version runs, the other is kept until somebody signs again. `katydid show JOB` has both.">
            <Table rows={partsOf(asked.answer, "job")} keyOf={({ name }) => name} columns={[
                ["Job", ({ name }) => <JobLink job={name} />],
                ["Runs as", ({ when_text }) => when_text],
                ["Versions", (job) => <a href={linkTo("edit", job.name)}>choose among {number(job.conflict_count + 1)}</a>],
            ]} />
        </Matter>
    );
}

function Clones({ findings }) {
    const asked = useAsk("/v1/members", { fields: "name,clone_address" }, { on: kinds("member"), everyMs: 5000 });
    const clones = partsOf(asked.answer, "member").filter(({ clone_address }) => clone_address);
    const own = findings.filter(({ matter, subject }) => matter === "clone" && !clones.some(({ name }) => name === subject));
    const total = clones.length + own.length;
    return (
        <Matter title="Clones" total={total && count(total, "node")} asked={asked} none="No node lives twice."
            advice="A copied disk stands aside and starts nothing. `katydid join --anew -` there, with a token of `katydid invite`, makes it a machine of its own.">
            <Table rows={clones} columns={[["Node", ({ name }) => <NodeLink name={name} />], ["Its copy is at", (member) => member.clone_address]]} />
            <Findings findings={own} />
        </Matter>
    );
}

// Asked for by name: the findings of the status are cut off where much is wrong.
function Notices() {
    const parameters = { search: "notify/", failed: true, limit: ROW_COUNT, fields: "name,last,problem" };
    const asked = useAsk("/v1/jobs", parameters, { on: (_, data) => (data?.job ?? data?.name)?.startsWith("notify/") });
    const findings = partsOf(asked.answer, "job").filter(({ name }) => name.startsWith("notify/")).map(findingOf);
    const channels = useAsk("/v1/jobs", { search: "notify/", local: true, limit: 1, fields: "match_count" }, { on: kinds("job") });
    if (partsOf(channels.answer, "tally")[0]?.match_count === 0)
        return <Section title="Notices not sent"><p>There is no channel, so nobody is told of trouble. <code>katydid help notify</code> says how to add one.</p></Section>;
    return (
        <Matter title="Notices not sent" total={findings.length && count(findings.length, "channel")} asked={asked}
            none="No channel has failed to send." advice="What did not arrive is sent later, when the channel works again.">
            <Findings findings={findings} />
        </Matter>
    );
}

export const Settle = ({ status }) => (
    <>
        <h1>To settle</h1>
        <div class="columns">
            <div><Conflicts /><Clones findings={partsOf(status.answer, "status")[0]?.findings ?? []} /><Notices /></div>
            <Doubles />
        </div>
    </>
);
