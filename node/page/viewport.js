// viewport.js - mouse, touch and keyboard handling for the timeline canvas: the visible time window and the selection.
//
// Panning or zooming changes the window and requests an animation frame. The rest of the page is not re-rendered.
import { TONE_BITS } from "./history.js";
import { nowMs } from "./live.js";
import { AXIS_HEIGHT, draw, layOut, themeOf, measure } from "./plot.js";

export const SPAN_MS_MIN = 60000, SPAN_MS_MAX = 31 * 86400000;
const AHEAD = 0.05; // fraction of the window that lies in the future while following the current time
const REACH = 9, DRAG_MIN = 5; // hit radius and minimum drag distance, in pixels
const clamp = (value, min, max) => Math.min(max, Math.max(min, value));

// Returns a run's sort key for keyboard navigation. Job and run ID break ties between equal start times.
const orderOf = (block, i) => [block.start[i] === Infinity ? block.due[i] : block.start[i], `${block.rows[i].job} ${block.rows[i].run}`];
const compare = (a, b) => a[0] - b[0] || (a[1] < b[1] ? -1 : Number(a[1] > b[1]));

export class Viewport {
    spanMs = SPAN_MS_MIN;
    untilMs = 0; // end of the window, or 0 to follow the current time
    chosen = null; // the selection: { block, index } for a run, { takeovers } or { band }
    #pointers = new Map();

    // Attaches to a canvas that sticks to the top of `scroller`, whose first child is as tall as all lanes together.
    // `on` holds the callbacks move(), choose(chosen, x, y), open(row), name(lane) and theme(theme).
    constructor(scroller, canvas, on, signal) {
        Object.assign(this, { scroller, canvas, on, signal });
        const listen = (target, name, act) => target.addEventListener(name, act, { signal, passive: false });
        const watcher = new ResizeObserver(() => this.#restyle());
        watcher.observe(scroller);
        signal.addEventListener("abort", () => watcher.disconnect());
        listen(matchMedia("(prefers-color-scheme: dark)"), "change", () => this.#restyle());
        listen(scroller, "scroll", () => this.redraw());
        listen(canvas, "wheel", (event) => this.#wheel(event));
        listen(canvas, "pointerdown", (event) => this.#press(event));
        listen(canvas, "pointermove", (event) => this.#point(event));
        listen(canvas, "pointerup", (event) => this.#release(event));
        listen(canvas, "pointercancel", (event) => this.#pointers.delete(event.pointerId));
        listen(canvas, "pointerleave", () => this.#choose(null));
        listen(canvas, "blur", () => this.#choose(null));
        listen(canvas, "keydown", (event) => this.#key(event));
    }

    get window() {
        const toMs = this.untilMs || nowMs() + AHEAD * this.spanMs;
        return { fromMs: toMs - this.spanMs, toMs };
    }

    // Sets the data to draw: { history, incidents, nodes, only }.
    show(content) {
        this.content = content;
        this.redraw();
    }

    #restyle() {
        this.theme = themeOf(this.canvas);
        this.on.theme(this.theme);
        this.redraw();
    }

    redraw() {
        this.request ||= requestAnimationFrame(() => {
            this.request = 0;
            if (!this.signal.aborted && this.theme && this.content) this.#draw();
        });
    }

    #layOut() {
        const { history, nodes, only } = this.content, key = [history, history.places.length, nodes.join(), only];
        if (key.some((part, i) => part !== this.layoutKey?.[i])) this.layout = layOut(history.places, nodes, only);
        this.layoutKey = key;
        return this.layout;
    }

    #draw() {
        const { scroller, canvas } = this;
        // The browser moved to another screen
        if (this.theme.ratio !== devicePixelRatio * this.theme.zoom) this.#restyle();
        const { zoom } = this.theme, scene = { ...this.content, ...this.window, now: nowMs(), chosen: this.chosen, layout: this.#layOut() };
        const fullHeight = AXIS_HEIGHT + Math.max(4, scene.layout.lanes.length) * measure(scene).laneHeight + 6;
        scroller.firstChild.style.height = `${Math.ceil(fullHeight * zoom)}px`;
        const { clientWidth, clientHeight, scrollTop } = scroller;
        Object.assign(canvas.style, { width: `${clientWidth}px`, height: `${clientHeight}px` });
        this.frame = measure({ ...scene, width: clientWidth / zoom, height: clientHeight / zoom, scrollTop: scrollTop / zoom });
        draw(canvas, this.theme, this.frame);
        clearTimeout(this.timer);
        if (scene.toMs > scene.now) this.timer = setTimeout(() => this.redraw(), clamp(1 / this.frame.scale, 100, 1000));
    }

    // --- time window ---

    // Sets the visible time range. A window that reaches the present starts following the current time.
    setWindow(spanMs, untilMs) {
        this.spanMs = Math.round(clamp(spanMs, SPAN_MS_MIN, SPAN_MS_MAX));
        this.untilMs = untilMs && untilMs < nowMs() + AHEAD * this.spanMs ? Math.round(Math.max(untilMs, this.spanMs + 1)) : 0;
        this.redraw();
    }

    move(spanMs, untilMs) {
        this.setWindow(spanMs, untilMs);
        this.#choose(null);
        this.on.move();
    }

    pan(share) {
        if (share < 0 || this.untilMs) this.move(this.spanMs, this.window.toMs + share * this.spanMs);
    }

    // Scales the window by `factor`, keeping fixed the time at fraction `share` of its width.
    zoom(factor, share = this.untilMs ? 0.5 : 1) {
        const spanMs = clamp(this.spanMs * factor, SPAN_MS_MIN, SPAN_MS_MAX);
        this.move(spanMs, !this.untilMs && share > 0.9 ? 0 : this.window.toMs + (1 - share) * (spanMs - this.spanMs));
    }

    // --- mouse and touch ---

    #placeOf({ clientX, clientY }) {
        const { left, top } = this.canvas.getBoundingClientRect();
        return { x: (clientX - left) / this.theme.zoom, y: (clientY - top) / this.theme.zoom };
    }

    #shareOf(x) {
        return (x - this.frame.left) / (this.frame.width - this.frame.left);
    }

    // Zooms or pans on a wheel event. Over the name column, the wheel scrolls as usual.
    #wheel(event) {
        const share = this.frame ? this.#shareOf(this.#placeOf(event).x) : -1, unit = event.deltaMode ? 30 : 1;
        if (share < 0) return;
        event.preventDefault();
        if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) this.pan((event.deltaX || event.deltaY) * unit / this.frame.width);
        else this.zoom(Math.exp(clamp(event.deltaY * unit * (event.ctrlKey ? 0.01 : 0.002), -0.5, 0.5)), share);
    }

    #press(event) {
        if (event.button || !this.frame) return;
        this.canvas.setPointerCapture(event.pointerId);
        this.#pointers.set(event.pointerId, this.#placeOf(event));
        this.isDragged = this.#pointers.size > 1;
    }

    #point(event) {
        if (!this.frame) return;
        const was = this.#pointers.get(event.pointerId), is = this.#placeOf(event);
        if (!was) return this.#hover(is);
        if (!(this.isDragged ||= Math.hypot(is.x - was.x, is.y - was.y) > DRAG_MIN)) return;
        const other = [...this.#pointers.values()].find((place) => place !== was);
        const distance = (place) => Math.max(20, Math.hypot(place.x - other.x, place.y - other.y));
        this.#pointers.set(event.pointerId, is);
        if (other) return this.zoom(distance(was) / distance(is), this.#shareOf(other.x));
        this.pan(this.#shareOf(was.x) - this.#shareOf(is.x));
        if (event.pointerType === "mouse" && is.y !== was.y) this.scroller.scrollTop += (was.y - is.y) * this.theme.zoom;
    }

    #release(event) {
        if (!this.#pointers.delete(event.pointerId) || this.isDragged) return;
        const place = this.#placeOf(event), lane = this.layout.lanes[this.frame.laneAt(place.y)];
        this.#hover(place);
        if (place.x < this.frame.left && place.y > AXIS_HEIGHT && lane) this.on.name(lane);
        else this.#open();
    }

    #hover({ x, y }) {
        const { frame } = this, lane = y > AXIS_HEIGHT ? frame.laneAt(y) : -1, isName = x < frame.left;
        const found = this.layout.lanes[lane] && !isName ? this.#findAt(x, lane) : null;
        this.canvas.style.cursor = found?.block || (isName && this.layout.lanes[lane]) ? "pointer" : "";
        this.#choose(found, x, lane);
    }

    // Returns the item under the pointer. Of the runs within reach, prefers the worst outcome, then the nearest.
    #findAt(x, lane) {
        const { frame, layout } = this, { node, isHead } = layout.lanes[lane], atMs = frame.msOf(x);
        const [fromMs, toMs] = [frame.msOf(x - REACH), frame.msOf(x + REACH)];
        const takeovers = frame.incidents.takeovers.filter((line) => isHead && line.node === node && line.at_ms >= fromMs && line.at_ms <= toMs);
        let best = null;
        frame.history.visit(fromMs, toMs, (block, index) => {
            if (layout.ofPlace[block.place[index]] !== lane || fromMs > frame.now) return;
            const distance = Math.max(0, Math.min(block.start[index], frame.now) - atMs, atMs - block.end[index]) * frame.scale;
            const score = (distance < REACH ? 2 * (block.mark[index] & TONE_BITS) : 0) - distance;
            if (!best || score > best.score) best = { block, index, score };
        });
        const band = frame.incidents.bands.find((one) => one.node === node && one.fromMs <= atMs && atMs <= Math.min(one.toMs, frame.now));
        return takeovers.length && !(best?.score > 8) ? { takeovers } : best ?? (band && { band }) ?? null;
    }

    #choose(chosen, x, lane) {
        if (!chosen && !this.chosen) return;
        this.chosen = chosen;
        this.on.choose(chosen, x * this.theme.zoom, this.frame.yOf(lane + 1) * this.theme.zoom);
        this.redraw();
    }

    #open() {
        if (this.chosen?.block) this.on.open(this.chosen.block.rows[this.chosen.index]);
    }

    // --- keyboard ---

    #key(event) {
        const side = (way) => () => (event.shiftKey ? this.pan(way / 4) : this.#stepInLane(way));
        const act = {
            ArrowLeft: side(-1), ArrowRight: side(1), ArrowUp: () => this.#stepToLane(-1), ArrowDown: () => this.#stepToLane(1),
            "+": () => this.zoom(0.5), "=": () => this.zoom(0.5), "-": () => this.zoom(2), End: () => this.move(this.spanMs, 0),
            Enter: () => this.#open(), Escape: () => this.#choose(null),
        }[event.key];
        if (!act || !this.frame || event.ctrlKey || event.metaKey || event.altKey) return;
        event.preventDefault();
        act();
    }

    // Selects the run with the lowest costOf(lane, block, index). A cost of Infinity excludes a run.
    #stepTo(fromMs, toMs, costOf) {
        let best = { cost: Infinity };
        this.frame.history.visit(fromMs, toMs, (block, index) => {
            const lane = this.layout.ofPlace[block.place[index]], cost = lane >= 0 ? costOf(lane, block, index) : Infinity;
            if (cost < best.cost || (cost === best.cost && best.block && this.way * compare(orderOf(block, index), orderOf(best.block, best.index)) < 0))
                best = { block, index, lane, cost };
        });
        if (best.block) this.#reveal(best);
    }

    #reveal(run) {
        const { frame, scroller, theme } = this, [atMs] = orderOf(run.block, run.index), top = frame.yOf(run.lane);
        if (run.block.end[run.index] < frame.fromMs || atMs > frame.toMs) this.move(this.spanMs, atMs + this.spanMs / 2);
        scroller.scrollTop += (Math.min(0, top - AXIS_HEIGHT) + Math.max(0, top + frame.laneHeight - frame.height)) * theme.zoom;
        this.#draw();
        this.#choose(run, Math.max(this.frame.left, this.frame.xOf(atMs)), run.lane);
    }

    #stepToNewest() {
        this.way = -1;
        this.#stepTo(this.frame.fromMs, this.frame.toMs, (lane, block, index) => -orderOf(block, index)[0]);
    }

    #stepInLane(way) {
        if (!this.chosen?.block) return this.#stepToNewest();
        const own = orderOf(this.chosen.block, this.chosen.index), ownLane = this.layout.ofPlace[this.chosen.block.place[this.chosen.index]];
        this.way = way;
        this.#stepTo(-Infinity, Infinity, (lane, block, index) => {
            const order = lane === ownLane && orderOf(block, index);
            return order && way * compare(order, own) > 0 ? Math.abs(order[0] - own[0]) : Infinity;
        });
    }

    #stepToLane(way) {
        if (!this.chosen?.block) return this.#stepToNewest();
        const [ownMs] = orderOf(this.chosen.block, this.chosen.index), ownLane = this.layout.ofPlace[this.chosen.block.place[this.chosen.index]];
        this.#stepTo(this.frame.fromMs, this.frame.toMs, (lane, block, index) =>
            (way * (lane - ownLane) > 0 ? Math.abs(lane - ownLane) * 10 * SPAN_MS_MAX + Math.abs(block.due[index] - ownMs) : Infinity));
    }
}
