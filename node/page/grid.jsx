// grid.jsx - a job's outcomes with one row per node and one column per run. A broken node shows as a row of failures,
// a bad run as a column, and a failover as a step from one row to another.
import { useState } from "preact/hooks";
import { itemsOf } from "./api.js";
import { kinds, nowMs, useQuery } from "./live.js";
import { NodeLink, Section, State, useWidth } from "./components.jsx";
import { linkToRun } from "./route.js";
import { timeOf } from "./rows.jsx";
import { SIGNS, compareNames, count, number, stateOf, time, toneOf, worstFirst } from "./format.js";

const ROW_COUNT = 12, COLUMN_COUNT_MAX = 40;
const CELL_PX = 24, LABELS_PX = 170;

const toneOfTask = (task) => toneOf(stateOf(task));

// A task that never started has no executor. If it was meant for a node, its name is "node NAME".
const nodeOf = (task) => task.node ?? /^node (.+)/.exec(task.task ?? "")?.[1] ?? "";

// Returns [{ node, cells, failedCount }]: most failures first, then the `offline` nodes. cells[i] lists the node's tasks
// in runs[i], worst first.
function rowsOf(runs, offline) {
    const rows = new Map();
    runs.forEach((run, column) => {
        for (const task of run.tasks?.length ? run.tasks : [run]) {
            const node = nodeOf(task);
            if (!rows.has(node)) rows.set(node, runs.map(() => []));
            rows.get(node)[column].push(task);
        }
    });
    return [...rows].map(([node, cells]) => {
        cells.forEach((tasks) => tasks.sort(worstFirst));
        return { node, cells, failedCount: cells.filter(([task]) => task && toneOfTask(task) === "bad").length };
    }).sort((a, b) => !a.node - !b.node || b.failedCount - a.failedCount || offline.has(b.node) - offline.has(a.node) || compareNames(a.node, b.node));
}

function Cell({ tasks }) {
    const [task] = tasks;
    if (!task) return <td><span /></td>;
    const title = [time(timeOf(task), nowMs()), stateOf(task), task.reason, tasks.length > 1 && `worst of ${tasks.length} tasks`].filter(Boolean).join(", ");
    return <td><a class={toneOfTask(task)} href={linkToRun(task)} title={title} aria-label={title} tabIndex={-1}>{SIGNS[toneOfTask(task)]}</a></td>;
}

// Describes the latest change of node of a job without tasks, or returns "".
function lastMoveOf(runs) {
    const placed = runs.filter((run) => run.node && !run.task_count), at = placed.findIndex(({ node }) => node !== placed[0].node);
    return at > 0 ? `; moved from ${placed[at].node} to ${placed[0].node} at ${time(timeOf(placed[at - 1]), nowMs())}` : "";
}

function Rows({ runs }) {
    const [frame, width] = useWidth(), [showsAll, setShowsAll] = useState(false);
    const members = itemsOf(useQuery("/v1/members", { fields: "name,state" }, { on: kinds("member") }).answer, "member");
    const offline = new Set(members.filter(({ state }) => state === "dead").map(({ name }) => name));
    const shown = runs.slice(0, Math.max(1, (width - LABELS_PX) / CELL_PX)).reverse(), rows = rowsOf(shown, offline);
    const unseen = new Set(members.filter(({ state }) => state === "unconfirmed").map(({ name }) => name));
    const foldedCount = showsAll ? 0 : rows.slice(ROW_COUNT).filter(({ node }) => offline.has(node) || unseen.has(node)).length;
    return (
        <Section title="Runs by node" aside={`${count(shown.length, "run")} since ${time(timeOf(shown[0]), nowMs())}${lastMoveOf(runs)}`}>
            <div ref={frame} class="grid">
                <table>
                    {rows.slice(0, showsAll ? undefined : ROW_COUNT).map(({ node, cells, failedCount }) => (
                        <tr key={node}>
                            <th scope="row">{node ? <NodeLink name={node} /> : "no node"}</th>
                            {cells.map((tasks) => <Cell tasks={tasks} />)}
                            <td class="small">
                                {failedCount > 0 && <span class="state bad">{failedCount} failed</span>}{" "}
                                {offline.has(node) && <State word="offline" tone="warn" />}
                            </td>
                        </tr>
                    ))}
                </table>
            </div>
            {rows.length > ROW_COUNT && <button class="link" onClick={() => setShowsAll(!showsAll)}>show {showsAll ? "fewer" : `all ${number(rows.length)}`} nodes</button>}
            {foldedCount > 0 && <> <State word={`${number(foldedCount)} of the others offline`} tone="warn" /></>}
        </Section>
    );
}

// `runs` are newest first. Shows nothing for a job without tasks that has stayed on one node.
export function Grid({ runs }) {
    const recent = runs.slice(0, COLUMN_COUNT_MAX);
    return (recent.some((run) => run.task_count) || new Set(recent.map(nodeOf).filter(Boolean)).size > 1) && <Rows runs={recent} />;
}
