// nodes.jsx - the node list, unhealthy nodes first, and the view of one node: its runs, the log of its latest failure,
// and the effect of its outage. Routes: #/nodes?search=&show=CONDITION and #/nodes/NAME?show=failed
import { itemsOf } from "./api.js";
import { Findings } from "./findings.jsx";
import { kinds, nowMs, useQuery } from "./live.js";
import { Log } from "./log.jsx";
import { LoadState, Facts, JobLink, NodeLink, Search, Section, State, Table } from "./components.jsx";
import { CONDITIONS, HEALTH_FIELDS, avoidedBy, byName, standingFailuresOf, tasksOf, useFailures, withHealth } from "./node_health.js";
import { linkTo, replace } from "./route.js";
import { RUN_FIELDS, QueueTable, RunTable, Strip, endMsOf } from "./rows.jsx";
import { count, duration, number, size, time } from "./format.js";

const JOB_COUNT = 20, QUEUE_LIMIT = 20, NODE_COUNT = 50, RUN_COUNT = 20, RUN_ROW_COUNT = 10;
const LIST_FIELDS = `${HEALTH_FIELDS},self,role,labels,version,clock_offset_ms,path,via,profile`;

const labelsOf = ({ labels }) => Object.entries(labels).map(([key, value]) => `${key}=${value}`).join(", ");

const pathOf = ({ path, via }) => (path === "relayed" ? `via ${via}` : path === "unknown" ? "" : path.replace("_", " "));

function clockOf({ state, clock_offset_ms: offsetMs, clock_trusted }) {
    const offset = offsetMs !== null && `${offsetMs < 0 ? "−" : offsetMs ? "+" : ""}${duration(Math.abs(offsetMs))}`;
    return state === "alive" && [offset, !clock_trusted && "not trusted"].filter(Boolean).join(", ");
}

const diskOf = ({ metrics }) => metrics && <>{size(metrics.storage_bytes)} used<span class="quiet">, {size(metrics.disk_free_bytes)} free</span></>;

const loadOf = (counts) =>
    counts && (["running", "frozen", "waiting"].filter((name) => counts[name]).map((name) => `${number(counts[name])} ${name}`).join(", ") || "idle");

const MemberState = ({ member: { condition, detail } }) => <><State word={condition} tone={CONDITIONS[condition]} /> <span class="quiet">{detail}</span></>;

// Returns [condition, number of nodes] for each condition that occurs.
export const countsOf = (members) =>
    Object.keys(CONDITIONS).map((condition) => [condition, members.filter((member) => member.condition === condition).length]).filter(([, total]) => total);

// Says so if a node may be failing without being marked. `of` is the result of useFailures.
export const Unchecked = ({ of }) => (of.uncheckedCount > 0
    ? <p class="quiet">The nodes of <a href={linkTo("jobs", "", { show: "failed" })}>{count(of.uncheckedCount, "more failing job")}</a> are not marked.</p>
    : <LoadState of={of} />);

// Returns all nodes, each with its metrics in `node_metrics` if it replied, and the state of the two requests.
function useMembers(on, failures, more = "") {
    const fields = "node,answered,jobs_owned,running,waiting,storage,storage_bytes,disk_free_bytes";
    const members = useQuery("/v1/members", { fields: `${LIST_FIELDS}${more}` }, { on: kinds("member"), everyMs: 5000 });
    const meters = useQuery("/v1/metrics", { without_jobs: true, fields }, { on, everyMs: 5000 });
    const metricsOf = new Map(itemsOf(meters.answer, "node_metrics").filter(({ answered }) => answered).map((metrics) => [metrics.node, metrics]));
    const all = itemsOf(members.answer, "member").map((member) => ({ ...member, metrics: member.state === "left" ? undefined : metricsOf.get(member.name) }));
    return { all: withHealth(all, failures), members, meters };
}

const COLUMNS = [
    ["Node", ({ name, self }) => <><NodeLink name={name} /> {self && <span class="quiet tight">this node</span>}</>, "name"],
    ["State", (member) => <MemberState member={member} />, "stacked"],
    ["Role", ({ role }) => role, "tight wide"],
    ["Queue", ({ metrics }) => loadOf(metrics), "load"],
    ["Jobs", ({ name, metrics }) => metrics && <a href={linkTo("jobs", "", { node: name })}>{number(metrics.jobs_owned)}</a>, "amount"],
    ["Clock offset", clockOf, "amount wide"],
    ["Disk", diskOf, "amount wide"],
    ["Path", pathOf, "tight wide apart"],
    ["Profile", ({ profile }) => profile, "tight wide"],
    ["Version", ({ version }) => version, "tight wide apart"],
    ["Labels", labelsOf, "wide"],
];

const Voters = ({ voters }) => voters?.items.length > 0 && (
    <Section title="Voters" aside={`${voters.available} of ${voters.items.length} can vote; an at-most-once run needs ${voters.needed}`}>
        <Table rows={[...voters.items].sort(byName)} keyOf={({ id }) => id} columns={[
            ["Voter", ({ name }) => <NodeLink name={name} />, "name"],
            ["State", ({ state, available, waiting_for }) => (
                <>
                    <State word={state.replace("_", " ")} tone={available ? "good" : "bad"} />
                    {waiting_for.length > 0 && <span class="quiet"> waiting for {waiting_for.join(", ")}</span>}
                </>
            )],
        ]} />
    </Section>
);

function List({ query: { search = "", show = "" }, status }) {
    const failing = useFailures(status), wanted = search.trim().toLowerCase();
    const { all, members, meters } = useMembers(kinds("run", "member", "job"), failing.failures);
    const textOf = (member) => [member.name, member.condition, member.detail, member.role, member.profile, member.version, labelsOf(member)].join(" ").toLowerCase();
    const shown = all.filter((member) => (!show || member.condition === show) && textOf(member).includes(wanted));
    const filter = (change) => replace(linkTo("nodes", "", { search, show, ...change }));
    return (
        <>
            <h1>Nodes {members.answer && <small>{shown.length < all.length && `${number(shown.length)} of `}{number(all.length)}</small>}</h1>
            <div class="tools">
                <Search label="Search names, labels, states" value={search} onChange={(text) => filter({ search: text })} />
                <button aria-pressed={!show} onClick={() => filter({ show: "" })}>All</button>
                {countsOf(all).map(([condition, total]) => (
                    <button key={condition} aria-pressed={show === condition} onClick={() => filter({ show: condition })}>{number(total)} {condition}</button>
                ))}
            </div>
            <Table rows={shown} limit={NODE_COUNT} keyOf={({ id }) => id} columns={COLUMNS} />
            {all.length > 0 && !shown.length && <p class="quiet">None of {count(all.length, "node")} matches.</p>}
            {all.length === 1 && <p class="quiet"><code>katydid invite | ssh root@other katydid join - --service</code> adds a node.</p>}
            <LoadState of={members.answer ? meters : members} />
            <Unchecked of={failing} />
            {!wanted && <Voters voters={itemsOf(status.answer, "status")[0]?.voters} />}
        </>
    );
}

function failoverOf({ owner, per_node }, isOrphan) {
    if (isOrphan) return <State word="will not run" tone="warn" />;
    return per_node ? <span class="quiet">keeps running on its other nodes</span> : <span>moves to <NodeLink name={owner} /></span>;
}

// Shows where the node's jobs would move if it failed. Jobs that no other node can run come first.
function FailureImpact({ name, voters }) {
    const isDecisive = voters?.items.some((voter) => voter.name === name && voter.available) && voters.available === voters.needed;
    const refresh = { on: kinds("member", "job") };
    const all = useQuery("/v1/owner", { names: name, limit: JOB_COUNT }, refresh);
    const orphans = useQuery("/v1/owner", { names: name, limit: JOB_COUNT, failed: true }, refresh);
    const [tally] = itemsOf(all.answer, "tally");
    const byJob = new Map([orphans, all].flatMap(({ answer }) => itemsOf(answer, "owner")).map((successor) => [successor.job, successor]));
    const effectOf = (successor) => orphans.answer && failoverOf(successor, itemsOf(orphans.answer, "owner").some(({ job }) => job === successor.job));
    const successors = [...byJob.values()].slice(0, JOB_COUNT);
    return (
        <Section title="If this node fails" aside={tally?.match_count > successors.length && <a href={linkTo("jobs", "", { node: name })}>all its jobs</a>}>
            {isDecisive && <p class="note warn">The voters would lose their majority, which blocks all at-most-once jobs.</p>}
            {tally && (
                <p>
                    {tally.match_count ? `It owns ${count(tally.match_count, "job")}; ` : "It owns no jobs."}
                    {tally.match_count > 0 && (tally.orphan_count ? `${number(tally.orphan_count)} of them cannot run on any other node.` : isDecisive ? "all of them have another node." : "all of them would keep running.")}
                </p>
            )}
            <Table rows={successors} keyOf={({ job }) => job} columns={[["Job", ({ job }) => <JobLink job={job} />], ["Effect", effectOf]]} />
            <LoadState of={all.answer ? orphans : all} />
        </Section>
    );
}

const amountOf = (name, amount) => (name === "memory" ? size(amount) : number(amount));

const capacityOf = ({ capacity, used }) => Object.entries(capacity).map(([name, amount]) => (
    <div>{name}: {amountOf(name, Object.hasOwn(used, name) ? used[name] : 0)} of {amountOf(name, amount)} in use</div>
));

// Loads the latest runs on a node, or with `failed` the unsuccessful ones. Loads nothing without a `node`.
const useRuns = (node, failed) =>
    useQuery(node && "/v1/runs", { node, failed, limit: RUN_COUNT, fields: `${RUN_FIELDS},output_bytes,tasks` }, { on: (kind, run) => kind === "run" && run.node === node });

function Runs({ name, asked, onlyFailed }) {
    const runs = tasksOf(asked.answer);
    return (
        <Section title="Runs" aside={<Strip runs={runs} />}>
            <div class="tools">
                <button aria-pressed={!onlyFailed} onClick={() => replace(linkTo("nodes", name))}>All</button>
                <button aria-pressed={onlyFailed} onClick={() => replace(linkTo("nodes", name, { show: "failed" }))}>Unsuccessful</button>
                <a class="button" href={linkTo("timeline", "", { node: name })}>Timeline</a>
            </div>
            <RunTable runs={runs} limit={RUN_ROW_COUNT} node={name} hasJob />
            {asked.answer && !runs.length && <p class="quiet">No {onlyFailed && "unsuccessful "}runs on this node.</p>}
            <LoadState of={asked} />
        </Section>
    );
}

const FailureLog = ({ task, task: { job, run, outcome } }) => (
    <Log key={run} job={job} run={run} name={`${job}-${run.slice(0, 8)}`} outcome={outcome} sizeBytes={task.output_bytes}
        title={`Log of ${job}, ${outcome} at ${time(endMsOf(task), nowMs())}`} />
);

function Node({ name, onlyFailed, status }) {
    const { all, members } = useMembers(kinds("member"), useFailures(status).failures, ",address,confined");
    const member = all.find((one) => one.name === name), isAlive = member?.state === "alive";
    const recent = useRuns(member?.name), failed = useRuns(onlyFailed && member?.name, true);
    const own = standingFailuresOf(recent.answer).filter(({ node }) => node === name).sort((a, b) => endMsOf(b) - endMsOf(a));
    const logged = (onlyFailed ? tasksOf(failed.answer) : own).find((task) => task.node === name && task.run && task.started_ms && task.outcome);
    const isAboutNode = (finding) => (finding.subject === name && ["node", "clone"].includes(finding.topic)) || avoidedBy(finding).some(({ node }) => node === name);
    const queues = useQuery(isAlive && "/v1/queue", { names: name, limit: QUEUE_LIMIT }, { on: kinds("run"), everyMs: 3000 });
    const [queue] = itemsOf(queues.answer, "queue");
    const { findings = [], voters } = itemsOf(status.answer, "status")[0] ?? {};
    if (!member) return <><h1>{name}</h1>{members.answer ? <p>There is no node of that name.</p> : <LoadState of={members} />}</>;
    return (
        <>
            <h1>{name} <small><MemberState member={member} /></small></h1>
            <Findings findings={findings.filter(isAboutNode)} />
            <div class="columns">
                <div>
                    <Runs name={name} asked={onlyFailed ? failed : recent} onlyFailed={onlyFailed} />
                    {logged && <FailureLog task={logged} />}
                </div>
                <div>
                    <Section title="Machine">
                        <Facts facts={[
                            ["Role", member.role],
                            ["Address", member.address],
                            ["Path", pathOf(member)],
                            ["Profile", member.profile],
                            ["Labels", labelsOf(member)],
                            ["Clock offset", clockOf(member)],
                            ["Disk", diskOf(member)],
                            ["Version", member.version],
                            ["Sandbox", member.confined],
                            ["Capacity", queue && capacityOf(queue)],
                            ["ID", <code title={member.id}>{member.id.slice(0, 8)}</code>],
                        ]} />
                    </Section>
                    {isAlive && (
                        <Section title="Queue" aside={queue && `${loadOf(queue)}; order: ${queue.discipline}`}>
                            <QueueTable turns={queue?.runs ?? []} />
                            {queue && !queue.running && !queue.frozen && !queue.waiting && <p class="quiet">The queue is empty.</p>}
                            <LoadState of={queues} />
                        </Section>
                    )}
                    {(isAlive || member.state === "suspect") && <FailureImpact name={name} voters={voters} />}
                </div>
            </div>
        </>
    );
}

export const Nodes = ({ route: { subject, query }, status }) =>
    (subject ? <Node name={subject} onlyFailed={query.show === "failed"} status={status} /> : <List query={query} status={status} />);
