// graph.jsx - dependencies between jobs, drawn with their live states. Route: #/graph; also part of a job's view.
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { itemsOf } from "./api.js";
import { useModule, useQuery } from "./live.js";
import { LoadState, Section, State, useWidth } from "./components.jsx";
import { JobState, toneOfJob, useRunning } from "./job_state.jsx";
import { linkTo } from "./route.js";
import { count, number } from "./format.js";

const JOB_COUNT_MAX = 300, EDGE_COUNT_MAX = 600;
const BOX_REM = { width: 11.7, height: 4.7 }, NARROW_PX = 640;
const FIELDS = "name,triggers,after,outcome,when_text,owner,spread,paused,last,health,retry,state_unknown,match_count";
const LABELS = { "not-ok": "if not ok", any: "always" };

const fullName = (name) => (name.includes("/") ? name : `main/${name}`);
const isPattern = (name) => /[*?]/.test(name);

// Matches a pattern with * and ?. A regular expression could take exponential time on a pattern from the fleet.
function matches(pattern, name) {
    let ends = [0]; // lengths of the prefixes of `name` that match so far, in ascending order
    for (const char of pattern) {
        if (char === "*") ends = Array.from({ length: name.length + 1 - ends[0] }, (_, i) => ends[0] + i);
        else ends = ends.filter((at) => at < name.length && (char === "?" || char === name[at])).map((at) => at + 1);
        if (!ends.length) return false;
    }
    return ends.at(-1) === name.length;
}

// Returns the boxes that an entry of `after` refers to. A pattern for all jobs, or without a match, is a box itself.
function upstreamOf(pattern, job, jobs) {
    const expands = isPattern(pattern) && !/(^|\/)\*+$/.test(pattern);
    const found = expands ? jobs.filter((one) => one !== job && matches(fullName(pattern), fullName(one.name))) : [];
    return found.length ? found.map(({ name }) => name) : [pattern];
}

// Returns the connected components of the graph, each as { names, edges }.
function componentsOf(jobs) {
    const edges = jobs.flatMap((job) => job.triggers.flatMap(({ after = [], outcome }) =>
        after.flatMap((pattern) => upstreamOf(pattern, job, jobs)).map((from) => ({ from, to: job.name, label: LABELS[outcome] }))));
    const byName = new Map();
    for (const edge of edges) {
        const [kept, merged] = [edge.from, edge.to].map((name) => byName.get(name) ?? byName.set(name, { names: [name], edges: [] }).get(name));
        kept.edges.push(edge);
        if (kept === merged) continue;
        Object.assign(kept, { names: kept.names.concat(merged.names), edges: kept.edges.concat(merged.edges) });
        merged.names.forEach((name) => byName.set(name, kept));
    }
    return [...new Set(byName.values())];
}

// Loads the graph, or only the component that contains the job `around`.
export function useGraph(around) {
    const shown = useRef([]);
    const on = (kind, data) => kind === "job" || shown.current.some(({ names }) => kind === "member" || (kind === "run" && names.includes(data.job)));
    const asked = useQuery("/v1/jobs", { graph: true, limit: JOB_COUNT_MAX, fields: FIELDS }, { on });
    const jobs = itemsOf(asked.answer, "job"), total = itemsOf(asked.answer, "tally")[0]?.match_count ?? 0;
    shown.current = useMemo(() => componentsOf(jobs).filter(({ names }) => !around || names.includes(around)), [asked.answer]);
    return { asked, jobs, total, isPartial: total > jobs.length, components: shown.current };
}

function Box({ name, job, running, isPartial, ...rest }) {
    if (!job) {
        const remark = isPattern(name) ? "any matching job" : isPartial ? "not loaded" : <State word="no such job" tone="bad" />;
        return <div class="box quiet absent" {...rest}><strong>{name}</strong><div>{remark}</div></div>;
    }
    const isRoot = !job.triggers.some(({ after }) => after);
    return (
        <a class={`box ${toneOfJob(job, running)}`} href={linkTo("jobs", name)} title={`${name}: ${job.when_text}`} {...rest}>
            <strong>{name}</strong>
            <div><JobState job={job} running={running} isBrief /></div>
            <div class="quiet small">{[job.paused ? "paused" : isRoot && job.when_text, job.spread === "all" ? "all nodes" : job.owner].filter(Boolean).join(" · ")}</div>
        </a>
    );
}

function Drawing({ place, component: { names, edges }, around, drawBox }) {
    const [frame, width] = useWidth(), remPx = parseFloat(getComputedStyle(document.documentElement).fontSize);
    const box = { width: BOX_REM.width * remPx, height: BOX_REM.height * remPx }, isVertical = width < NARROW_PX;
    const placed = useMemo(() => width > 0 && place(names, edges, box, isVertical), [JSON.stringify([names, edges]), width > 0, isVertical, remPx]);
    useLayoutEffect(() => {
        const centre = placed && (placed.boxes.find(({ name }) => name === around) ?? placed.boxes[0]);
        if (centre) frame.current.scrollTo(centre.x - width / 2, centre.y - frame.current.clientHeight / 2);
    }, [placed, around]);
    return (
        <div class="graph" ref={frame}>
            {placed && (
                <div style={{ width: `${placed.width}px` }}>
                    <svg width={placed.width} height={placed.height}>
                        <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="6" markerHeight="6" orient="auto"><polygon points="0,0 8,4 0,8" /></marker>
                        {placed.arrows.map(({ from, to, label, path, x, y }) => (
                            <g role="img" aria-label={`${to} after ${from}`} class={label && "conditional"}>
                                <path d={path} marker-end="url(#arrow)" />
                                {label && <text x={x} y={y}>{label}</text>}
                            </g>
                        ))}
                    </svg>
                    {placed.boxes.map(({ name, x, y }) => drawBox(name, {
                        "aria-current": name === around ? "page" : undefined,
                        style: { left: `${x - box.width / 2}px`, top: `${y - box.height / 2}px`, width: `${box.width}px`, height: `${box.height}px` },
                    }))}
                </div>
            )}
        </div>
    );
}

// Draws each of `components`, scrolled to the box `around`. drawBox(name, props) renders a box with these properties.
export function Drawings({ components, around, drawBox }) {
    const library = useModule(() => import("./graph_layout.js"));
    if (!library.answer) return <LoadState of={library} />;
    return components.map((component) => (component.edges.length > EDGE_COUNT_MAX
        ? <p class="note warn">{number(component.edges.length)} dependencies are too many to draw; use <code>katydid graph {component.edges[0].to}</code>.</p>
        : <Drawing key={component.names[0]} place={library.answer.place} component={component} around={around} drawBox={drawBox} />));
}

function JobDrawings({ graph: { components, jobs, isPartial }, around }) {
    const running = useRunning();
    const drawBox = (name, props) => <Box key={name} name={name} job={jobs.find((job) => job.name === name)} running={running} isPartial={isPartial} {...props} />;
    return <Drawings components={components} around={around} drawBox={drawBox} />;
}

const Partial = ({ graph: { isPartial, jobs, total } }) => isPartial && (
    <p class="quiet">
        <State word="Incomplete:" tone="warn" /> only the first {jobs.length} of {count(total, "job")} with dependencies were loaded; <code>katydid graph</code> shows all.
    </p>
);

// Shows the jobs that are connected to `job`, or nothing if there are none.
export function JobGraph({ job, graph }) {
    return (graph.components.length > 0 || graph.isPartial || graph.asked.error?.status > 0) && (
        <Section title="Dependencies" aside={<a href={linkTo("graph")}>all jobs</a>}>
            <JobDrawings graph={graph} around={job} />
            <Partial graph={graph} />
            {graph.asked.error && <LoadState of={graph.asked} />}
        </Section>
    );
}

export function Graph() {
    const graph = useGraph();
    return (
        <>
            <h1>Dependencies {graph.total > 0 && <small>{count(graph.total, "job")}</small>}</h1>
            <Partial graph={graph} />
            {graph.components.length > 0 && <JobDrawings graph={graph} />}
            {graph.asked.answer && !graph.total && <p class="quiet">No job depends on another. Give one the trigger “After jobs”, or use <code>katydid add --after JOB</code>.</p>}
            <LoadState of={graph.asked} />
        </>
    );
}
