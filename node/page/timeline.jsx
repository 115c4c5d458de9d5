// timeline.jsx - runs by node and time. Route: #/timeline?span_ms=&until_ms=&job=&node=; without until_ms it stays
// live.
//
//   history.js, incidents.js (data) < plot.js (drawing) < viewport.js (input) < this file
import "./timeline.css";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { itemsOf } from "./api.js";
import { loadEventLog, incidentsOf } from "./incidents.js";
import { BAD, DUPLICATE, History, ROW_COUNT_MAX, WARN } from "./history.js";
import { kinds, nowMs, useQuery, useLoad, useNow } from "./live.js";
import { Sentence, Unreachable, State } from "./components.jsx";
import { LEGEND, bandLabel, drawLegend } from "./plot.js";
import { go, linkTo, linkToRun, replace } from "./route.js";
import { Viewport } from "./viewport.js";
import { count, duration, isToday, number, outcomeOf, shortJob, some, time } from "./format.js";

const SPANS = { "1m": 60000, "15m": 900000, "1h": 3600000, "6h": 21600000, "1d": 86400000, "7d": 604800000, "30d": 2592000000 };
const KEYS = "← → ↑ ↓ select a run, Enter opens it, + and − zoom, Shift ← → pan, End jumps to now.";
const ADDRESS_DELAY_MS = 200, REDRAW_GAP_MS = 250;

let cached; // the last History, cached so that returning from the run view does not reload it
const historyOf = (job) => (cached = cached?.job === job ? cached : new History(job));

// Loads outages, partitions and takeovers. Reads the whole event log, because an outage may have started long before
// the window. If the log is too long, reads only the window's part.
function useIncidents(job, { fromMs, toMs }, members) {
    const options = { on: kinds("member", "job"), everyMs: 10000, keeps: true };
    const [isLong, setIsLong] = useState(false), stepMs = 2 ** Math.ceil(Math.log2(toMs - fromMs));
    const window = isLong ? { sinceMs: Math.floor(fromMs / stepMs) * stepMs || 1, untilMs: Math.ceil(toMs / stepMs) * stepMs } : { sinceMs: 1 };
    const { answer } = useLoad(JSON.stringify([job, window]), (signal) => loadEventLog({ job, ...window }, signal), options);
    useEffect(() => void (answer?.cutMs && setIsLong(true)), [answer]);
    return useMemo(() => ({ cutMs: answer?.cutMs, hasAllOfNodes: answer?.hasAllOfNodes, ...incidentsOf(answer ?? { lines: [] }, members, nowMs()) }), [answer, members]);
}

// Returns the default span: the shortest preset that covers the latest 200 runs, at most one day. Returns 0 while
// loading.
function useFittingSpan(isWanted, job) {
    const [until_ms] = useState(nowMs);
    const { answer, error } = useQuery(isWanted && "/v1/runs", { job, until_ms, limit: 200, fields: "due" });
    const oldestMs = itemsOf(answer, "run").at(-1)?.due_ms ?? until_ms - SPANS["15m"];
    return answer || error ? Object.values(SPANS).find((ms) => ms > until_ms - oldestMs || ms === SPANS["1d"]) : 0;
}

function RunTip({ row }) {
    const now = nowMs(), lateMs = row.started_ms - row.due_ms - row.jitter_ms;
    const details = row.count > 1 ? [`${count(row.count, "due time")} from ${time(row.due_ms, now)} to ${time(row.last_due_ms, now)}`] : [
        `due ${time(row.due_ms, now)}`,
        row.isRetry ? "retry" : row.started_ms && lateMs > 0 && `${duration(lateMs)} late`,
        row.started_ms && `${row.ended_ms ? "took" : "running for"} ${duration(Math.max(0, (row.ended_ms || now) - row.started_ms))}`,
        row.attempt > 1 && `attempt ${row.attempt}`,
        row.duplicate_count && "duplicate run",
    ];
    return (
        <>
            <div><strong>{row.job}</strong> {row.task} <State word={outcomeOf(row)} /> {row.started_ms > 0 && `on ${row.node}`}</div>
            <div>{details.filter(Boolean).join(", ")}</div>
            {row.outcome && <div class="quiet">{row.reason}</div>}
        </>
    );
}

function SelectionTip({ chosen: { block, index, takeovers, band }, self }) {
    const now = nowMs();
    if (block) return <RunTip row={block.rows[index]} />;
    if (band) return `${band.node} ${bandLabel(band, self)} ${band.toMs === Infinity ? "since" : "from"} ${time(band.fromMs, now)}${band.toMs === Infinity ? "" : ` to ${time(band.toMs, now)}`}`;
    return `${takeovers[0].node} took over ${some([...new Set(takeovers.map((line) => line.job))])} at ${time(takeovers[0].at_ms, now)}`;
}

// Shows a tooltip next to the selection, cached inside the plot. Screen readers announce it too.
function Tip({ tip, self }) {
    const own = useRef();
    useLayoutEffect(() => {
        const { style, offsetWidth, parentNode } = own.current;
        if (tip) Object.assign(style, { left: `${Math.max(0, Math.min(tip.x - 20, parentNode.clientWidth - offsetWidth))}px`, top: `${tip.y + 4}px` });
    }, [tip]);
    return <div class="tip" role="status" ref={own}>{tip && <SelectionTip chosen={tip.chosen} self={self} />}</div>;
}

function Legend({ theme }) {
    const own = useRef();
    useLayoutEffect(() => {
        if (theme) own.current.querySelectorAll("canvas").forEach((canvas, i) => drawLegend(canvas, theme, Object.keys(LEGEND)[i]));
    }, [theme]);
    return <ul class="legend" aria-label="Legend" ref={own}>{Object.keys(LEGEND).map((name) => <li><canvas aria-hidden="true" />{name}</li>)}</ul>;
}

function tally(history, { fromMs, toMs }, only) {
    const sum = { runs: 0, bad: 0, missed: 0, duplicates: 0 };
    history.visit(fromMs, toMs, ({ place, mark, rows }, i) => {
        const { node } = history.places[place[i]];
        if (only && node !== only) return;
        if (node) sum.runs++;
        if (mark[i] & BAD) sum.bad += rows[i].count ?? 1;
        if (mark[i] & WARN) sum.missed += shareOf(rows[i], fromMs, toMs);
        if (mark[i] & DUPLICATE && (only || !rows[i].isSecond)) sum.duplicates++;
    });
    return sum;
}

// Estimates how many due times of a range lie in the window, assuming that they are evenly spaced.
function shareOf({ count: all, due_ms: firstMs, last_due_ms: lastMs }, fromMs, toMs) {
    const stepMs = (lastMs - firstMs) / (all - 1);
    return all > 1 ? Math.floor((Math.min(lastMs, toMs) - firstMs) / stepMs) - Math.ceil(Math.max(0, fromMs - firstMs) / stepMs) + 1 : 1;
}

// Summarizes the visible window in words, and warns about missing data.
function Summary({ history, incidents, window, only }) {
    const now = nowMs(), { fromMs, toMs } = window, sum = tally(history, window, only);
    const isLoading = !history.error && !history.isFull && history.gaps(fromMs, toMs).length > 0;
    const blocks = history.blocks.filter((block) => block.untilMs >= fromMs && block.sinceMs <= toMs);
    const silent = [...new Set([...new Set(blocks.map((block) => block.silent))].join().split(","))].filter(Boolean);
    const note = blocks.find((block) => block.note)?.note;
    const takeovers = incidents.takeovers.filter(({ node, at_ms }) => at_ms >= fromMs && at_ms <= toMs && (!only || node === only));
    const bands = (kind) => [...new Set(incidents.bands.filter((band) => band.kind === kind && band.fromMs <= toMs && band.toMs >= fromMs).map((band) => band.node))];
    const named = (nodes) => (nodes.length > 3 ? count(nodes.length, "node") : nodes.join(", "));
    const facts = [
        sum.runs || isLoading ? count(sum.runs, "run") : "no runs",
        sum.bad && `${number(sum.bad)} failed`,
        sum.duplicates && count(sum.duplicates, "duplicate"),
        sum.missed && `${number(sum.missed)} missed or blocked`,
        takeovers.length && count(takeovers.length, "takeover"),
        bands("offline").length && `${named(bands("offline"))} offline`,
        bands("cut").length && `${named(bands("cut"))} partitioned`,
    ];
    return (
        <div class="account">
            <p>
                <span class="quiet">{time(fromMs, now)} to {toMs > now ? "now" : `${isToday(toMs, now) && !isToday(fromMs, now) ? "today " : ""}${time(toMs, now)}`}: </span>
                {facts.filter(Boolean).map((fact, i) => <>{i > 0 && " · "}<span class="fact">{fact}</span></>)}{isLoading && <span class="quiet waiting"> · loading…</span>}
            </p>
            {history.error?.status > 0 && <p class="note bad" role="alert"><Sentence text={history.error.message} /></p>}
            <Unreachable names={silent} />
            {note && <p class="note warn">Incomplete: {note}.</p>}
            {history.isFull && <p class="note warn">Only {number(ROW_COUNT_MAX)} runs are loaded at once. Zoom in, or filter by job.</p>}
            {incidents.cutMs > 0 && incidents.cutMs < toMs && (
                <p class="note warn">
                    Takeovers {!incidents.hasAllOfNodes && "and partitions "}after {time(incidents.cutMs, now)} are not shown: there are
                    too many events. Move to a later time, or filter by job.
                </p>
            )}
        </div>
    );
}

function JobFilter({ job, onChange }) {
    const [typed, setTyped] = useState(null);
    const { answer } = useQuery(typed !== null && "/v1/jobs", { search: typed, limit: 20, local: true, fields: "name" }, { keeps: true });
    const names = itemsOf(answer, "job").map((one) => one.name);
    const commit = (name) => [setTyped(null), onChange(name.trim())];
    const input = ({ target: { value }, inputType }) => (!value || (!/^(insertText|delete)/.test(inputType) && names.includes(value)) ? commit(value) : setTyped(value));
    return (
        <form onSubmit={(event) => [event.preventDefault(), commit(typed ?? job)]}>
            <input type="search" list="job-names" aria-label="Filter by job" placeholder="All jobs" value={typed ?? job} onInput={input}
                onFocus={() => setTyped(job)} onBlur={() => setTyped(null)} autocapitalize="off" spellcheck={false} />
            <datalist id="job-names">{names.map((name) => <option value={name} />)}</datalist>
        </form>
    );
}

function Tools({ viewport, query, nodes, filter }) {
    const step = (label, sign, act) => <button aria-label={label} title={label} onClick={act}>{sign}</button>;
    const keepMiddle = (spanMs) => viewport.move(spanMs, viewport.untilMs && viewport.untilMs + (spanMs - viewport.spanMs) / 2);
    return (
        <div class="tools">
            <span class="joined" role="group" aria-label="Span">
                {Object.entries(SPANS).map(([name, ms]) => <button aria-pressed={viewport?.spanMs === ms} onClick={() => keepMiddle(ms)}>{name}</button>)}
            </span>
            <span class="joined">
                {step("Earlier", "‹", () => viewport.pan(-0.5))}{step("Zoom out", "−", () => viewport.zoom(2))}
                {step("Zoom in", "+", () => viewport.zoom(0.5))}{step("Later", "›", () => viewport.pan(0.5))}
                <button aria-pressed={!viewport?.untilMs} onClick={() => viewport.move(viewport.spanMs, viewport.untilMs ? 0 : nowMs())}>Follow now</button>
            </span>
            <JobFilter job={query.job ?? ""} onChange={(job) => filter({ job })} />
            <select aria-label="Filter by node" value={query.node ?? ""} onChange={(event) => filter({ node: event.target.value })}>
                <option value="">All nodes</option>
                {[...new Set([...nodes, query.node].filter(Boolean))].map((name) => <option value={name}>{name}</option>)}
            </select>
        </div>
    );
}

// Creates the Viewport after mounting and returns it with its tooltip and theme. Updates the URL shortly after each move.
function useViewport(scroller, query) {
    const [state, setState] = useState({}), latest = useRef();
    const change = (part) => setState((old) => ({ ...old, ...part }));
    latest.current = query;
    useLayoutEffect(() => {
        const control = new AbortController();
        let timer;
        const linkOf = (part) => linkTo("timeline", "", { ...latest.current, span_ms: viewport.spanMs, until_ms: viewport.untilMs || "", ...part });
        const syncUrl = () => {
            clearTimeout(timer);
            timer = 0;
            if (location.hash.startsWith("#/timeline")) replace(linkOf());
        };
        const filter = (part) => [syncUrl(), go(linkOf(part))];
        const toggle = (name, value) => filter({ [name]: latest.current[name] === value ? "" : value });
        const viewport = new Viewport(scroller.current, scroller.current.querySelector("canvas"), {
            move: () => [clearTimeout(timer), (timer = setTimeout(syncUrl, ADDRESS_DELAY_MS))],
            choose: (chosen, x, y) => change({ tip: chosen && { chosen, x, y } }),
            open: (row) => [syncUrl(), go(linkToRun(row))],
            name: ({ node, job }) => (job ? toggle("job", job) : toggle("node", node)),
            theme: (theme) => change({ theme }),
        }, control.signal);
        change({ viewport, filter, isMoving: () => Boolean(timer) });
        return () => [control.abort(), clearTimeout(timer)];
    }, []);
    return state;
}

function useLoading(history, viewport) {
    const [, setTick] = useState(0);
    useLayoutEffect(() => {
        if (!viewport) return;
        const control = new AbortController();
        let drawnMs = 0, timer = 0;
        const update = () => {
            [timer, drawnMs] = [0, performance.now()];
            viewport.redraw();
            setTick(drawnMs);
        };
        history.follow(() => viewport.window, () => (timer ||= setTimeout(update, drawnMs + REDRAW_GAP_MS - performance.now())), control.signal);
        return () => [control.abort(), clearTimeout(timer)];
    }, [history, viewport]);
}

export function Timeline({ route: { query } }) {
    const job = query.job ? shortJob(query.job) : "", history = historyOf(job), scroller = useRef();
    const { viewport, filter, isMoving, tip, theme } = useViewport(scroller, query);
    const fittingMs = useFittingSpan(!(query.span_ms > 0), job), spanMs = query.span_ms > 0 ? Number(query.span_ms) : fittingMs;
    const { answer } = useQuery("/v1/members", { fields: "name,state,self,silent_ms" }, { on: kinds("member") });
    const members = useMemo(() => itemsOf(answer, "member"), [answer]), now = useNow();
    const nodes = members.filter((member) => member.state !== "left").map((member) => member.name);
    useMemo(() => spanMs && viewport && !isMoving() && viewport.setWindow(spanMs, Number(query.until_ms) || 0), [viewport, spanMs, query.until_ms]);
    const window = viewport?.window ?? { fromMs: now - SPANS["1m"], toMs: now }, incidents = useIncidents(job, window, members);
    useLayoutEffect(() => void (spanMs && viewport?.show({ history, incidents, nodes, only: query.node })), [viewport, history, incidents, query.node, spanMs]);
    useLoading(history, spanMs ? viewport : null);
    return (
        <div class="timeline">
            <h1>Timeline</h1>
            <Tools viewport={viewport} query={query} nodes={nodes} filter={filter} />
            <div class="plot">
                <div class="scroller" ref={scroller} tabIndex={-1}>
                    <div><canvas tabIndex={0} role="application" aria-label={`Runs by node and time. ${KEYS}`} /></div>
                </div>
                <Tip tip={tip} self={incidents.self} />
            </div>
            <Summary history={history} incidents={incidents} window={window} only={query.node} />
            <Legend theme={theme} />
            <p class="quiet small">
                A gap does not always mean that nothing was due. By default, a job keeps its last 10,000 runs for 30 days,
                and the skipped runs of a suspended job appear with a delay.
            </p>
            <p class="quiet small wide">Drag to pan, scroll to zoom, click a run to open it or a name to filter. Keys: {KEYS}</p>
        </div>
    );
}
