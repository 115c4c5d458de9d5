// plot.js - draws the timeline on a canvas: nodes from top to bottom, time from left to right.
//
// Runs are first binned into one-pixel cells, each a bit mask of the outcomes in it, and then the cells are drawn. A
// frame therefore costs little more for 100,000 runs than for ten, and one failure stays visible among any number of
// successes. Marks differ in shape as well as in colour. Lengths are in CSS pixels.
import { BAD, BUSY, DUPLICATE, GOOD, LATE, QUIET, TONE_BITS, WARN } from "./history.js";
import { clock, count, shortJob } from "./format.js";

export const AXIS_HEIGHT = 26;
const JOB_LANE_COUNT_MAX = 40; // above this number, all jobs of a node share one lane
const BAR_WIDTH_MIN = 3, SIGN_SIZE = 18, TICK_GAP_MIN = 84;
const SEAM = 128; // cell flag: a wide bar starts in this cell
const SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const TICKS_MS = [[SECOND, 1, 2, 5, 10, 15, 30], [MINUTE, 1, 2, 5, 10, 15, 30], [HOUR, 1, 2, 3, 6, 12], [DAY, 1, 2, 7, 14]]
    .flatMap(([unitMs, ...amounts]) => amounts.map((amount) => amount * unitMs));
const DATE = new Intl.DateTimeFormat("en-GB", { weekday: "short", day: "numeric", month: "short" });
const BARS = { [QUIET]: ["quiet", 4], [GOOD]: ["good", 8], [BUSY]: ["busy", 8], [WARN]: ["warn", 4], [BAD]: ["bad", 14] };

// Assigns lanes to nodes and jobs. Returns lanes: [{ node, job, isHead }]; ofPlace: the lane of each entry of
// history.places, or -1; and groups: a map from node to [first lane, lane count].
export function layOut(places, nodes, only) {
    const jobs = new Map([...(only ? [only] : nodes)].map((node) => [node, []]));
    const shown = places.filter(({ node }) => !only || node === only);
    const byJob = Boolean(only) || shown.length <= JOB_LANE_COUNT_MAX;
    for (const { node, job } of shown) (jobs.get(node) ?? jobs.set(node, []).get(node)).push(job);
    const lanes = [], groups = new Map(), indexes = new Map();
    for (const node of [...jobs.keys()].sort(new Intl.Collator("en", { numeric: true }).compare)) {
        const first = lanes.push({ node, job: "", isHead: true }) - 1;
        for (const job of byJob ? jobs.get(node).sort() : []) indexes.set(`${node} ${job}`, lanes.push({ node, job }) - 1);
        groups.set(node, [first, lanes.length - first]);
    }
    const laneOf = ({ node, job }) => (byJob ? indexes.get(`${node} ${job}`) : groups.get(node)[0]) ?? -1;
    return { lanes, groups, byJob, ofPlace: Int32Array.from(places, laneOf) };
}

// --- symbols ---

function line(pen, colour, width, ...points) {
    pen.beginPath();
    for (let i = 0; i < points.length; i += 2) pen.lineTo(points[i], points[i + 1]);
    Object.assign(pen, { strokeStyle: colour, lineWidth: width });
    pen.stroke();
}

function shape(pen, colour, ...points) {
    line(pen, colour, 1, ...points, points[0], points[1]);
    pen.fillStyle = colour;
    pen.fill();
}

function box(pen, colour, ...place) {
    pen.fillStyle = colour;
    pen.fillRect(...place);
}

// Drawing functions for the symbols, each centred on (0, 0).
const SIGNS = {
    bad(pen, theme) {
        box(pen, theme.bad, -7, -7, 14, 14);
        line(pen, theme.paper, 1.8, -3.5, -3.5, 3.5, 3.5);
        line(pen, theme.paper, 1.8, -3.5, 3.5, 3.5, -3.5);
    },
    warn(pen, theme) {
        shape(pen, theme.warn, 0, -7, 7.5, 6.5, -7.5, 6.5);
        box(pen, theme.paper, -1, -2, 2, 4);
        box(pen, theme.paper, -1, 3, 2, 2);
    },
    busy: (pen, theme) => shape(pen, theme.busy, -2, -6.5, 6, 0, -2, 6.5),
    double(pen, theme) {
        pen.beginPath();
        pen.arc(0, 0, 7.5, 0, 2 * Math.PI);
        Object.assign(pen, { strokeStyle: theme.ink, lineWidth: 1.4 }).stroke();
    },
    takeover: (pen, theme) => shape(pen, theme.link, 0, -6, 5, 0, 0, 6, -5, 0),
};

function sheet(size, ratio, draw) {
    const canvas = Object.assign(document.createElement("canvas"), { width: Math.round(size * ratio), height: Math.round(size * ratio) });
    const pen = canvas.getContext("2d");
    pen.scale(ratio, ratio);
    draw(pen);
    return canvas;
}

// Returns the theme: colours and font from the style sheet, and pre-rendered symbols. Large screens use a larger font,
// and `zoom` scales the whole drawing to match.
export function themeOf(element) {
    const style = getComputedStyle(element), zoom = parseFloat(style.fontSize) / 14;
    const theme = { zoom, ratio: devicePixelRatio * zoom, family: style.fontFamily };
    for (const name of ["paper", "panel", "line", "ink", "quiet", "link", "good", "bad", "warn", "busy"]) theme[name] = style.getPropertyValue(`--${name}`);
    theme.signs = Object.fromEntries(Object.entries(SIGNS).map(([name, draw]) => [name, sheet(SIGN_SIZE, theme.ratio, (pen) => {
        pen.translate(SIGN_SIZE / 2, SIGN_SIZE / 2);
        draw(pen, theme);
    })]));
    theme.hatch = sheet(8, theme.ratio, (pen) => [-8, 0, 8].forEach((x) => line(pen, theme.line, 1, x - 1, 9, x + 9, -1)));
    return theme;
}

// A canvas wrapper that snaps all drawing to device pixels, whatever the device pixel ratio.
class Pen {
    constructor(canvas, theme, width, height) {
        const [wide, high] = [width, height].map((length) => Math.round(length * theme.ratio));
        if (canvas.width !== wide || canvas.height !== high) Object.assign(canvas, { width: wide, height: high });
        Object.assign(this, { theme, ratio: theme.ratio, context: canvas.getContext("2d", { alpha: false }) });
        this.context.textBaseline = "middle";
        this.box(theme.paper, 0, 0, width + 1, height + 1);
    }

    box(colour, x, y, width, height) {
        const { ratio, context } = this, left = Math.round(x * ratio), top = Math.round(y * ratio);
        if (colour !== this.colour) context.fillStyle = this.colour = colour;
        context.fillRect(left, top, Math.round((x + width) * ratio) - left || 1, Math.round((y + height) * ratio) - top || 1);
    }

    sign(name, x, y) {
        this.context.drawImage(this.theme.signs[name], Math.round((x - SIGN_SIZE / 2) * this.ratio), Math.round((y - SIGN_SIZE / 2) * this.ratio));
    }

    // Draws text and returns its width. Text wider than `maxWidth` is elided in the middle, or omitted if `noElision` is
    // set.
    text(words, x, y, { colour = this.theme.quiet, maxWidth = Infinity, weight = 400, noElision = false } = {}) {
        const { ratio, context } = this, font = `${weight} ${12 * ratio}px ${this.theme.family}`;
        if (font !== this.font) context.font = this.font = font;
        const widthOf = (text) => context.measureText(text).width / ratio;
        let shown = words, width = widthOf(words);
        if (noElision && width > maxWidth) return 0;
        for (let kept = Math.floor(words.length * maxWidth / width); width > maxWidth && kept > 1; kept--)
            width = widthOf((shown = `${words.slice(0, kept >> 1)}…${words.slice(words.length - ((kept - 1) >> 1))}`));
        context.fillStyle = this.colour = colour;
        context.fillText(shown, Math.round(x * ratio), Math.round(y * ratio));
        return width;
    }

    bar(tone, x, y, width) {
        const [colour, height] = BARS[tone];
        this.box(this.theme[colour], x, y - height / 2, width, height);
    }

    late(x, y, width) {
        this.box(this.theme.warn, x, y - 0.5, width, 1);
        this.box(this.theme.warn, x, y - 3, 1, 6);
    }

    band(kind, x, y, width, height) {
        this.context.globalAlpha = kind === "cut" ? 0.14 : 0.16;
        this.box(kind === "cut" ? this.theme.warn : this.theme.quiet, x, y, width, height);
        this.context.globalAlpha = 1;
        for (let top = y; kind === "cut" && top < y + height; top += 7)
            for (const edge of [x, x + width - 2]) this.box(this.theme.warn, edge, top, 2, Math.min(4, y + height - top));
    }

    hatch(...place) {
        this.box(this.context.createPattern(this.theme.hatch, "repeat"), ...place);
    }
}

export const LEGEND = {
    ok: (pen) => pen.bar(GOOD, 3, 10, 18),
    running: (pen) => [pen.bar(BUSY, 3, 10, 13), pen.sign("busy", 16, 10)],
    failed: (pen) => pen.sign("bad", 12, 10),
    "missed or blocked": (pen) => pen.sign("warn", 12, 10),
    "skipped or cancelled": (pen) => pen.bar(QUIET, 3, 10, 18),
    "start delay": (pen) => [pen.late(2, 10, 16), pen.bar(GOOD, 18, 10, 4)],
    "duplicate run": (pen) => [pen.bar(GOOD, 10.5, 10, 3), pen.sign("double", 12, 10)],
    takeover: (pen) => pen.sign("takeover", 12, 10),
    offline: (pen) => pen.band("offline", 2, 1, 20, 18),
    partitioned: (pen) => pen.band("cut", 2, 1, 20, 18),
    "not loaded": (pen) => pen.hatch(2, 1, 20, 18),
};

export const drawLegend = (canvas, theme, name) => LEGEND[name](new Pen(canvas, theme, 24, 20));

// --- drawing a frame ---

// Adds coordinate conversions to a scene, which is { width, height, scrollTop, fromMs, toMs, now, layout }.
export function measure(scene) {
    const { width, fromMs, toMs, scrollTop, layout } = scene;
    const left = width < 600 ? 88 : 150, laneHeight = layout.byJob || layout.lanes.length > 12 ? 22 : 34;
    const scale = (width - left) / (toMs - fromMs);
    return {
        ...scene, left, laneHeight, scale,
        xOf: (ms) => left + (Math.min(ms, scene.now) - fromMs) * scale,
        msOf: (x) => fromMs + (x - left) / scale,
        yOf: (lane) => AXIS_HEIGHT + lane * laneHeight - scrollTop,
        laneAt: (y) => Math.floor((y - AXIS_HEIGHT + scrollTop) / laneHeight),
    };
}

// Yields [time, label] for each axis tick. Ticks are aligned to local time, where a day may have 23 or 25 hours.
function* ticksOf({ fromMs, toMs, scale }) {
    const stepMs = TICKS_MS.find((ms) => ms * scale >= TICK_GAP_MIN) ?? TICKS_MS.at(-1);
    const offsetOf = (ms) => new Date(ms).getTimezoneOffset() * MINUTE, MONDAY = 4 * DAY;
    for (let local = Math.ceil((fromMs - offsetOf(fromMs) - MONDAY) / stepMs) * stepMs + MONDAY; ; local += stepMs) {
        const atMs = local + offsetOf(local + offsetOf(local));
        if (!(atMs <= toMs)) return;
        yield [atMs, local % DAY ? clock(atMs, stepMs < MINUTE) : DATE.format(atMs).replace(",", "")];
    }
}

let cells = new Uint8Array(0);

function fillCells(frame, firstLane, laneCount, width) {
    const { fromMs, toMs, scale, now, layout: { ofPlace } } = frame, last = width - 1;
    if (cells.length < laneCount * width) cells = new Uint8Array(laneCount * width);
    const all = cells.fill(0);
    for (const { sinceMs, lastMs, due, start, end, place, mark } of frame.history.blocks) {
        if (lastMs < fromMs || sinceMs > toMs) continue;
        for (let i = 0; i < due.length; i++) {
            const lane = ofPlace[place[i]] - firstLane;
            if (!(lane >= 0 && lane < laneCount) || end[i] < fromMs || due[i] > toMs) continue;
            const at = lane * width, dueX = (due[i] - fromMs) * scale, startX = ((start[i] === Infinity ? now : start[i]) - fromMs) * scale;
            if (startX - dueX >= 2) for (let x = Math.max(0, dueX) | 0, stop = Math.min(last, startX); x <= stop; x++) all[at + x] |= LATE;
            if (start[i] === Infinity || startX > last) continue;
            const endX = ((end[i] === Infinity ? now : end[i]) - fromMs) * scale, first = Math.max(0, startX) | 0;
            const stop = Math.min(last, Math.max(first + BAR_WIDTH_MIN - 1, endX)), tone = mark[i] & TONE_BITS;
            for (let x = first; x <= stop; x++) all[at + x] |= tone;
            all[at + first] |= (mark[i] & DUPLICATE) | (stop - first > 8 && startX >= 0 ? SEAM : 0);
        }
    }
}

const topOf = (cell) => (cell & TONE_BITS ? 1 << (31 - Math.clz32(cell & TONE_BITS)) : cell & LATE);

function drawCells(pen, row, left, y) {
    for (let x = 0, from = 0; x < row.length; x++) {
        const top = topOf(row[x]), isSeam = row[x + 1] & SEAM && x - from > 8;
        if (x + 1 < row.length && topOf(row[x + 1]) === top && !isSeam) continue;
        if (top === LATE) pen.late(left + from, y, x + 1 - from);
        else if (top) pen.bar(top, left + from, y, x + 1 - from - (isSeam && topOf(row[x + 1]) === top ? 1 : 0));
        from = x + 1;
    }
    for (const [bit, name, side] of [[BUSY, "busy", 1], [WARN, "warn", -1], [BAD, "bad", -1], [DUPLICATE, "double", -1]])
        for (let x = 0; x < row.length; x++)
            if (row[x] & bit && !(row[x + side] & bit) && x + side < row.length) {
                pen.sign(name, left + Math.max(x + 1.5, 8), y);
                x += SIGN_SIZE - 3;
            }
}

function drawRuns(pen, frame, firstLane, laneCount) {
    const width = Math.ceil(frame.width - frame.left);
    fillCells(frame, firstLane, laneCount, width);
    for (let lane = 0; lane < laneCount; lane++)
        drawCells(pen, cells.subarray(lane * width, (lane + 1) * width), frame.left, frame.yOf(firstLane + lane + 0.5));
}

export const bandLabel = ({ kind }, self) => (kind === "cut" ? `partitioned from ${self}` : kind);

// Returns the rectangle [x, y, width, height] of a node's lanes between two times, or null if it is not visible.
function areaOf(frame, node, fromMs, toMs) {
    const [first, laneCount] = frame.layout.groups.get(node) ?? [], y = frame.yOf(first), height = laneCount * frame.laneHeight;
    if (!laneCount || toMs < frame.fromMs || fromMs > frame.toMs || y > frame.height || y + height < 0) return null;
    const x = Math.max(frame.xOf(fromMs), frame.left - 4);
    return [x, y, Math.max(4, Math.min(frame.xOf(toMs), frame.width + 4) - x), height];
}

function drawBands(pen, frame) {
    for (const band of frame.incidents.bands) {
        const area = areaOf(frame, band.node, band.fromMs, band.toMs);
        if (area) pen.band(band.kind, ...area);
    }
}

// Labels takeovers and outage bands in each node's header lane, from left to right, where there is space.
function drawNotes(pen, frame) {
    const { bands, takeovers, self } = frame.incidents, notes = new Map();
    const notesOf = (node) => notes.get(node) ?? notes.set(node, []).get(node);
    for (const { node, job, at_ms } of takeovers) {
        const [x] = areaOf(frame, node, at_ms, at_ms) ?? [];
        if (x === undefined) continue;
        const last = notesOf(node).at(-1);
        if (last && x - last.x < 12) last.jobs.add(job);
        else notesOf(node).push({ x, jobs: new Set([job]) });
    }
    for (const band of bands) {
        const [x, , width] = areaOf(frame, band.node, band.fromMs, band.toMs) ?? [];
        // A takeover's label goes first
        const first = notes.get(band.node)?.find((note) => note.jobs && note.x >= x && note.x < x + 70);
        if (width > 36) notesOf(band.node).push({ x: first?.x ?? x, endX: x + width, band });
    }
    for (const [node, all] of notes) {
        const y = frame.yOf(frame.layout.groups.get(node)[0] + 0.5), signs = all.filter((note) => note.jobs);
        let freeX = 0;
        for (const { x, endX = Infinity, band, jobs } of all.sort((a, b) => a.x - b.x)) {
            if (jobs) pen.sign("takeover", x, y);
            const from = Math.max(x + 9, freeX), end = Math.min(signs.find((sign) => sign.x > x)?.x ?? frame.xOf(frame.toMs), endX);
            const choices = band ? [bandLabel(band, self), band.kind === "cut" ? "partitioned" : bandLabel(band)]
                : [`took over ${jobs.size > 1 ? count(jobs.size, "job") : shortJob([...jobs][0])}`, "took over"];
            const options = { maxWidth: end - from - 8, noElision: true, colour: jobs && pen.theme.link };
            if (frame.layout.byJob || band) freeX = from + 8 + (pen.text(choices[0], from, y, options) || pen.text(choices[1], from, y, options));
        }
    }
}

function drawNames(pen, frame, firstLane, laneCount) {
    const { theme } = pen, { left, width, height } = frame;
    pen.box(theme.paper, 0, 0, left, height);
    frame.layout.lanes.slice(firstLane, firstLane + laneCount).forEach(({ node, job, isHead }, i) => {
        const top = frame.yOf(firstLane + i), y = top + frame.laneHeight / 2 + 1;
        if (isHead) pen.box(theme.line, 0, top, width, 1);
        if (isHead) pen.text(node || "did not run", 0, y, { colour: theme.ink, weight: node ? 600 : "italic 400", maxWidth: left - 6 });
        else pen.text(shortJob(job), 10, y, { maxWidth: left - 16 });
    });
}

function drawAxis(pen, frame, ticks) {
    const { theme } = pen, { left, width, height, now } = frame, nowX = frame.toMs >= now ? frame.xOf(now) : Infinity;
    pen.box(theme.paper, 0, 0, width + 1, AXIS_HEIGHT);
    pen.box(theme.line, 0, AXIS_HEIGHT, width, 1);
    for (const [x, words] of ticks) {
        pen.box(theme.line, x, 6, 1, AXIS_HEIGHT - 6);
        if (x >= left) pen.text(words, x + 5, 13, { maxWidth: Math.min(width, nowX - 2) - x - 5, noElision: true });
    }
    if (nowX === Infinity) return;
    pen.box(theme.quiet, nowX, 6, 1, height);
    pen.text("now", nowX + 4, 13, { colour: theme.ink, maxWidth: width - nowX - 4, noElision: true });
}

function drawChosen(pen, frame, { block, index }) {
    const lane = frame.layout.ofPlace[block.place[index]], { ink } = pen.theme;
    const x = Math.max(frame.xOf(block.due[index]), 0) - 8, y = frame.yOf(lane + 0.5) - 10;
    const width = Math.min(frame.xOf(block.end[index]), frame.width) + 11 - x;
    for (const side of [[x, y, width, 1.5], [x, y + 18.5, width, 1.5], [x, y, 1.5, 20], [x + width - 1.5, y, 1.5, 20]]) pen.box(ink, ...side);
}

// Draws one frame. `frame` is the result of measure() for a scene that also has history, incidents and chosen.
export function draw(canvas, theme, frame) {
    const pen = new Pen(canvas, theme, frame.width, frame.height), { left, scale, fromMs, toMs, height } = frame;
    const firstLane = Math.max(0, frame.laneAt(AXIS_HEIGHT));
    const laneCount = Math.max(0, Math.min(frame.layout.lanes.length, frame.laneAt(height) + 1) - firstLane);
    const ticks = [...ticksOf(frame)].map(([atMs, words]) => [left + (atMs - fromMs) * scale, words]);
    for (const [x] of ticks) pen.box(theme.panel, x, 0, 1, height);
    for (const gap of frame.history.gaps(fromMs, toMs)) pen.hatch(frame.xOf(gap.sinceMs), 0, frame.xOf(gap.untilMs) - frame.xOf(gap.sinceMs), height);
    drawBands(pen, frame);
    drawRuns(pen, frame, firstLane, laneCount);
    drawNotes(pen, frame);
    if (frame.chosen?.block) drawChosen(pen, frame, frame.chosen);
    drawNames(pen, frame, firstLane, laneCount);
    drawAxis(pen, frame, ticks);
}
