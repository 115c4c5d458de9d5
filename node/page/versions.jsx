// versions.jsx - the rollout of a service or of a job with `ensure`: which node has which version, and the way back.
import { useState } from "preact/hooks";
import { Revert } from "./changes.jsx";
import { NodeLink, Section, Sentence, State, Table } from "./components.jsx";
import { linkToRun } from "./route.js";
import { number } from "./format.js";

const ROW_COUNT = 10;
const STATES = {
    running: ["is rolling out", "busy"], waiting: ["waits for its nodes", "warn"], blocked: ["cannot start", "bad"],
    halted: ["fails", "bad"], succeeded: ["is rolled out", "good"], rejected: ["was rejected", "bad"],
};
const PHASES = {
    unknown: ["not reported", "quiet"], holding: ["holding", "quiet"], blocked: ["blocked", "warn"], preparing: ["preparing", "busy"],
    ready: ["waiting for its turn", "quiet"], admitted: ["switching", "busy"], trial: ["on trial", "busy"],
    interrupted: ["restarted on trial", "warn"], failed: ["failed", "bad"], committed: ["passed", "good"],
};

// Returns [word, tone] for a node or group. After a rejection, no node waits or tries any more.
const phaseOf = ({ state }, { phase }) => (state === "rejected" && phase !== "failed" ? ["called off", "quiet"] : PHASES[phase]);

const columnsOf = ({ name, version, rollout }) => [
    ["Node", ({ node, offline }) => <><NodeLink name={node} /> {offline && <State word="offline" tone="warn" />}</>, "name"],
    ["Version", (node) => (node.version ? `v${node.version}` : "–"), "tight"],
    [`Rollout of v${version}`, (node) => {
        const [word, tone] = phaseOf(rollout, node);
        return (
            <>
                <State word={word} tone={tone} /> <span class="quiet"><Sentence text={node.reason ?? ""} /></span>{" "}
                {node.run && node.phase === "failed" && <a href={linkToRun({ job: name, run: node.run })}>Log</a>}
            </>
        );
    }],
];

export function Versions({ job, session }) {
    const [isReverting, setReverting] = useState(false), { rollout } = job, { nodes = [], fallback_version: good } = rollout;
    const [words, tone] = STATES[rollout.state], revert = good ? { label: `Revert to version ${good}`, which: String(good) } : { label: "Undo the last edit" };
    return (
        <Section title="Versions" aside={rollout.summary}>
            <div class="tools versions">
                <State word={`Version ${job.version} ${words}`} tone={tone} />
                {session?.canSign && job.version > 1 && <button aria-expanded={isReverting} onClick={() => setReverting(!isReverting)}>{revert.label}…</button>}
            </div>
            {isReverting && <Revert job={job.name} revert={revert} onClose={() => setReverting(false)} staysInView />}
            {rollout.state === "running" && (
                <div class="progress" role="progressbar" aria-label="Nodes that have passed" aria-valuenow={rollout.nodes_ok} aria-valuemax={rollout.node_count}>
                    {rollout.groups.map(({ phase, count }) => PHASES[phase][1] !== "quiet" && <span class={PHASES[phase][1]} style={{ width: `${100 * count / rollout.node_count}%` }} />)}
                </div>
            )}
            <Table rows={nodes} limit={ROW_COUNT} keyOf={({ node }) => node} columns={columnsOf(job)} />
            {nodes.length < rollout.node_count && <p class="quiet">{number(nodes.length)} of {number(rollout.node_count)} nodes are listed, those that need attention first.</p>}
            {rollout.own_only && <p class="quiet">This node is a worker and knows only its own state.</p>}
        </Section>
    );
}
