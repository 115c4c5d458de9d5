// trends.jsx - plots of the duration and the lateness of a job's runs over time.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { nowMs, useModule } from "./live.js";
import { LoadState, Section, useWidth } from "./components.jsx";
import { go, linkToRun } from "./route.js";
import { count, duration, isFailure, time } from "./format.js";

const POINT_COUNT_MIN = 2;

const format = (ms) => (ms >= 1000 && ms < 60000 ? `${Number((ms / 1000).toFixed(1))}s` : duration(ms));

// Each measure returns milliseconds, or null for a run that has no value. Jitter is intended, so it is not lateness.
const MEASURES = {
    Duration: (run) => (run.outcome && run.ended_ms >= run.started_ms ? run.ended_ms - run.started_ms : null),
    Lateness: (run) => Math.max(0, run.started_ms - run.triggered_ms - run.jitter_ms),
};

function Plot({ title, points }) {
    const library = useModule(() => import("./trend_plot.js")), [frame, width] = useWidth();
    const [plot, setPlot] = useState(), [index, setIndex] = useState(null), latest = useRef();
    latest.current = points;
    useLayoutEffect(() => {
        if (!library.answer || !width) return;
        const created = library.answer.createPlot(frame.current, width, { format, onPoint: setIndex, onClick: (at) => go(linkToRun(latest.current[at].run)) });
        setPlot(created);
        return created.destroy;
    }, [library.answer, width]);
    useLayoutEffect(() => void plot?.show(points), [plot, points]);
    const sorted = points.map(({ valueMs }) => valueMs).sort((a, b) => a - b), point = points[index];
    const summary = `median ${format(sorted[sorted.length >> 1])}, max ${format(sorted.at(-1))}, ${count(points.length, "run")}`;
    return (
        <Section title={title} class="trend" aside={point ? `${format(point.valueMs)} at ${time(point.atMs, nowMs())}, ${point.run.outcome ?? "running"}` : summary}>
            <div ref={frame} role="img" aria-label={`${title} over time: ${summary}`} />
            <LoadState of={library} />
        </Section>
    );
}

export function Trends({ runs }) {
    const started = runs.filter((run) => run.started_ms).sort((a, b) => a.due_ms - b.due_ms);
    return (
        <div class="columns">
            {Object.entries(MEASURES).map(([title, measure]) => {
                const points = started.map((run) => ({ run, atMs: run.due_ms, valueMs: measure(run), isFailure: isFailure(run.outcome) }))
                    .filter(({ valueMs }) => valueMs !== null);
                return points.length >= POINT_COUNT_MIN && <Plot key={title} title={title} points={points} />;
            })}
        </div>
    );
}
