// nodes.jsx - the node list, unhealthy nodes first, and the view of one node, including the effect of its failure.
import { itemsOf } from "./api.js";
import { Findings } from "./findings.jsx";
import { kinds, useQuery } from "./live.js";
import { LoadState, Facts, JobLink, NodeLink, Search, Section, State, Table } from "./components.jsx";
import { linkTo, replace } from "./route.js";
import { QueueTable } from "./rows.jsx";
import { compareNames, count, duration, number, size } from "./format.js";

const JOB_COUNT = 20, QUEUE_LIMIT = 20, NODE_COUNT = 50;
export const HEALTH_FIELDS = "id,name,state,isolated,accepts_work,clock_trusted,silent_ms,clone_address";
const LIST_FIELDS = `${HEALTH_FIELDS},self,role,labels,version,clock_offset_ms,path,via,profile`;
const DISKS = { full: "disk full", failed: "disk failed" };

export function problemOf(member) {
    if (member.state === "dead") return `offline for ${duration(member.silent_ms, 1)}`;
    if (member.state === "suspect") return `unresponsive for ${duration(member.silent_ms, 1)}`;
    if (member.state === "unconfirmed") return "is its agent running?";
    if (member.state === "left") return "";
    if (member.clone_address) return "cloned";
    if (member.isolated) return "isolated";
    return DISKS[member.metrics?.storage] ?? (!member.accepts_work ? "not accepting jobs" : member.clock_trusted ? "" : "clock not trusted");
}

export const isUnhealthy = (member) => problemOf(member) !== "";
// Sort rank of a node. Unhealthy live nodes come before offline ones, of which there may be hundreds.
const rankOf = (member) => (member.state === "left" ? 3 : !isUnhealthy(member) ? 2 : member.state === "alive" ? 0 : 1);
export const byName = (a, b) => compareNames(a.name, b.name);
export const inOrder = (members) => members.sort((a, b) => rankOf(a) - rankOf(b) || byName(a, b));

const labelsOf = ({ labels }) => Object.entries(labels).map(([key, value]) => `${key}=${value}`).join(", ");

const pathOf = ({ path, via }) => (path === "relayed" ? `via ${via}` : path === "unknown" ? "" : path.replace("_", " "));

function clockOf({ state, clock_offset_ms: offsetMs, clock_trusted }) {
    const offset = offsetMs !== null && `${offsetMs < 0 ? "−" : offsetMs ? "+" : ""}${duration(Math.abs(offsetMs))}`;
    return state === "alive" && [offset, !clock_trusted && "not trusted"].filter(Boolean).join(", ");
}

const diskOf = ({ metrics }) => metrics && <>{size(metrics.storage_bytes)} used<span class="quiet">, {size(metrics.disk_free_bytes)} free</span></>;

const loadOf = (counts) =>
    counts && (["running", "frozen", "waiting"].filter((name) => counts[name]).map((name) => `${number(counts[name])} ${name}`).join(", ") || "idle");

const MemberState = ({ member }) => <><State word={member.state} /> <span class={member.state === "alive" ? "state warn" : "quiet"}>{problemOf(member)}</span></>;

// Returns all nodes, each with its metrics in `node_metrics` if it replied, and the state of the two requests.
function useMembers(on, more = "") {
    const fields = "node,answered,jobs_owned,running,waiting,storage,storage_bytes,disk_free_bytes";
    const members = useQuery("/v1/members", { fields: `${LIST_FIELDS}${more}` }, { on: kinds("member"), everyMs: 5000 });
    const meters = useQuery("/v1/metrics", { without_jobs: true, fields }, { on, everyMs: 5000 });
    const metricsOf = new Map(itemsOf(meters.answer, "node_metrics").filter(({ answered }) => answered).map((metrics) => [metrics.node, metrics]));
    const all = itemsOf(members.answer, "member").map((member) => ({ ...member, metrics: member.state === "left" ? undefined : metricsOf.get(member.name) }));
    return { all: inOrder(all), members, meters };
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

function List({ search = "", status }) {
    const { all, members, meters } = useMembers(kinds("run", "member", "job")), wanted = search.trim().toLowerCase();
    const shown = all.filter((member) => [member.name, member.state, member.role, member.profile, member.version, labelsOf(member)].join(" ").toLowerCase().includes(wanted));
    return (
        <>
            <h1>Nodes {members.answer && <small>{wanted && `${shown.length} of `}{all.length}</small>}</h1>
            <div class="tools">
                <Search label="Search names, labels, states" value={search} onChange={(text) => replace(linkTo("nodes", "", { search: text }))} />
            </div>
            <Table rows={shown} limit={NODE_COUNT} keyOf={({ id }) => id} columns={COLUMNS} />
            {all.length > 0 && !shown.length && <p class="quiet">None of {count(all.length, "node")} matches.</p>}
            {all.length === 1 && <p class="quiet"><code>katydid invite | ssh root@other katydid join - --service</code> adds a node.</p>}
            <LoadState of={members.answer ? meters : members} />
            {!wanted && <Voters voters={itemsOf(status.answer, "status")[0]?.voters} />}
        </>
    );
}

function failoverOf({ owner, per_node }, isOrphan) {
    if (isOrphan) return <State word="will not run" tone="warn" />;
    return per_node ? <span class="quiet">keeps running on its other nodes</span> : <>moves to <NodeLink name={owner} /></>;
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

function Node({ name, status }) {
    const { all, members } = useMembers(kinds("member"), ",address,confined");
    const member = all.find((one) => one.name === name), isAlive = member?.state === "alive";
    const queues = useQuery(isAlive && "/v1/queue", { names: name, limit: QUEUE_LIMIT }, { on: kinds("run"), everyMs: 3000 });
    const [queue] = itemsOf(queues.answer, "queue");
    const { findings = [], voters } = itemsOf(status.answer, "status")[0] ?? {};
    if (!member) return <><h1>{name}</h1>{members.answer ? <p>There is no node of that name.</p> : <LoadState of={members} />}</>;
    return (
        <>
            <h1>{name} <small><MemberState member={member} /></small></h1>
            <Findings findings={findings.filter(({ topic, subject }) => subject === name && ["node", "clone"].includes(topic))} />
            <div class="columns">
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
                </div>
                {(isAlive || member.state === "suspect") && <FailureImpact name={name} voters={voters} />}
            </div>
        </>
    );
}

export const Nodes = ({ route, status }) => (route.subject ? <Node name={route.subject} status={status} /> : <List search={route.query.search} status={status} />);
