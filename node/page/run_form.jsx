// run_form.jsx - the questions before a manual run: its data, its nodes, and whether to start it on that many.
import { useState } from "preact/hooks";
import { ask, itemsOf } from "./api.js";
import { kinds, useLoad, useQuery } from "./live.js";
import { LoadState } from "./components.jsx";
import { byName } from "./node_health.js";
import { ParamFields, paramLines } from "./param_fields.jsx";
import { count, number } from "./format.js";

export const RUN_FORM_FIELDS = "triggers,where,node,not_node,workers,params";

const takesData = (job) => job.triggers.some((trigger) => trigger.event || trigger.stream);
export const needsRunForm = (job) => takesData(job) || job.spread !== "one" || job.params?.length > 0;

// Mirrors definition_selects(). The signer's scope or a resource demand may rule out further nodes.
const selects = (job, { name, role, state, labels }) => state !== "left" && (job.workers || role !== "worker") &&
    (job.node ?? name) === name && !job.not_node.includes(name) &&
    Object.entries(job.where).every(([key, value]) => (value === "*" ? Object.hasOwn(labels, key) : labels[key] === value));

// Describes where a run goes if no node is chosen. `spread` is "one", "all", "N" or "shards N".
function reachOf({ spread }, nodes) {
    if (nodes.length === 1) return nodes[0].name;
    if (spread === "all" || spread === "each") return count(nodes.length, "node");
    const [word, shards] = spread.split(" ");
    return `${shards ? `up to ${Math.min(shards, nodes.length)}` : word} of ${count(nodes.length, "node")}`;
}

// Calls onRun({ data, on, params }). The form stays until its parent removes it, so a refused run keeps what was typed.
export function RunForm({ job, isBusy, onRun, onClose }) {
    const [data, setData] = useState(""), [on, setOn] = useState(""), [typed, setTyped] = useState(new Map());
    // The user signs the defaults, so they come from the verified definition and not from the agent's reply.
    const verified = useLoad(job.name, (signal) => ask("/person/job", { job: job.name }, { signal }), { everyMs: 60000 });
    const params = verified.answer?.params ?? [];
    const asked = useQuery("/v1/members", { fields: "name,role,state,labels" }, { on: kinds("member") });
    const nodes = itemsOf(asked.answer, "member").filter((member) => selects(job, member)).sort(byName);
    const offlineCount = nodes.filter(({ state }) => state !== "alive").length;
    const canChoose = nodes.length > 1 && !Number(job.spread); // a run on N nodes cannot succeed on one
    if (!asked.answer) return <LoadState of={asked} />;
    if (!verified.answer) return <LoadState of={verified} />;
    return (
        <div class="note warn form run-form" role="group" aria-label="Manual run">
            <ParamFields params={params} typed={typed} onChange={setTyped} />
            {takesData(job) && (
                <label>
                    <span>Data, which the job gets as if from its {job.triggers.some(({ event }) => event) ? "event" : "stream"}</span>
                    <textarea name="data" rows={2} spellcheck={false} autocapitalize="off" value={data} onInput={({ target }) => setData(target.value)} />
                </label>
            )}
            {canChoose && (
                <label>
                    <span>Nodes</span>
                    <select name="on" value={on} onChange={({ target }) => setOn(target.value)}>
                        <option value="">{job.spread === "all" && "all "}{reachOf(job, nodes)}</option>
                        {nodes.map(({ name, state }) => <option key={name} value={name}>only {name}{state !== "alive" && " (offline)"}</option>)}
                    </select>
                </label>
            )}
            {!on && offlineCount > 0 && <p>{number(offlineCount)} of {count(nodes.length, "node")} {offlineCount === 1 ? "is" : "are"} offline.</p>}
            <div class="tools">
                <button class={takesData(job) && !data ? "danger" : "primary"} disabled={isBusy} onClick={() => onRun({ data: data || undefined, on: on || undefined, params: paramLines(params, typed) })}>
                    Run {takesData(job) && !data && "without data "}on {on || reachOf(job, nodes)}
                </button>
                <button onClick={onClose}>Close</button>
            </div>
        </div>
    );
}
