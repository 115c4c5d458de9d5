// trend_plot.js - draws one measure of a job's runs over time, with uPlot. Loaded on demand.
import uPlot from "uplot";

const STEPS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, ...[1, 2, 5, 10, 15, 30].flatMap((n) => [n * 1e3, n * 6e4]),
    ...[1, 2, 6, 12, 24, 48, 168, 720, 8760].map((n) => n * 36e5)].sort((a, b) => a - b);
const TIME_FORMATS = [[864e5, "{D} {MMM}"], [36e5, "{WWW} {HH}:{mm}"], [6e4, "{HH}:{mm}"], [1, "{HH}:{mm}:{ss}"]];
const HEIGHT_REM = 10, SPAN_MS_MIN = 5000;

// Widens the time axis, so that no point lies on its edge and its ticks are at least a second apart.
function padded(_, fromMs, toMs) {
    const paddingMs = Math.max((SPAN_MS_MIN - (toMs - fromMs)) / 2, (toMs - fromMs) / 50);
    return [fromMs - paddingMs, toMs + paddingMs];
}

// Creates a plot in `element` and returns { show(points), destroy() }. A point is { atMs, valueMs, isFailure }, oldest
// first. format(ms) labels the axis; onPoint(index or null) and onClick(index) report the point under the cursor.
export function createPlot(element, width, { format, onPoint, onClick }) {
    const style = getComputedStyle(element), remPx = parseFloat(style.fontSize), colour = (name) => () => style.getPropertyValue(`--${name}`);
    const axis = { stroke: colour("quiet"), font: `${Math.round(0.85 * remPx)}px ${style.fontFamily}`, ticks: { show: false }, grid: { stroke: colour("line"), width: 1 } };
    const plot = new uPlot({
        width, height: HEIGHT_REM * remPx, ms: 1,
        legend: { show: false },
        cursor: { y: false, drag: { x: false } },
        scales: { x: { range: padded }, y: { range: (_, low, high) => [0, Math.max(4, 1.1 * high)] } },
        axes: [
            { ...axis, size: 2 * remPx, space: 6 * remPx, grid: { show: false }, values: TIME_FORMATS },
            { ...axis, size: 4.2 * remPx, space: 1.4 * remPx, incrs: STEPS_MS, values: (_, ticks) => ticks.map(format) },
        ],
        series: [
            {},
            { stroke: colour("link"), width: 1.5, points: { size: 5, fill: colour("link") } },
            { stroke: colour("bad"), paths: () => null, points: { show: true, size: 10, fill: colour("bad") } },
        ],
        hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx)] },
    }, [[], [], []], element);
    const scheme = matchMedia("(prefers-color-scheme: dark)"), redraw = () => plot.redraw();
    scheme.addEventListener("change", redraw);
    plot.over.addEventListener("click", ({ offsetX }) => onClick(plot.posToIdx(offsetX)));
    return {
        show: (points) => plot.setData([points.map(({ atMs }) => atMs), points.map(({ valueMs }) => valueMs), points.map((point) => (point.isFailure ? point.valueMs : null))]),
        destroy: () => [scheme.removeEventListener("change", redraw), plot.destroy()],
    };
}
