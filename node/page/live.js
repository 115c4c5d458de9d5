// live.js - live updates: one server-sent event stream per tab, and hooks that refetch data when events arrive.
//
// Browsers allow six connections per host across all tabs, so a hidden tab closes its stream and sends no requests.
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { ask, queryOf, stream } from "./api.js";

const RETRY_MS_MIN = 500, RETRY_MS_MAX = 5000;
const BEGIN_MS_MAX = 500; // maximum wait for the stream to open, since a proxy may buffer it
const SILENCE_MS_MAX = 45000; // reconnect after this long without data; the node sends heartbeats
const GAP_MS_MIN = 250; // minimum average interval between repeats of one request
const GAP_MS_PER_NODE = 15; // the interval grows with the fleet, because many queries are forwarded to every node
const BURST_COUNT = 4; // requests allowed in a burst: a run's claim, start and end can arrive almost at once
const REST_FACTOR = 10; // a repeated request keeps the node busy for at most a tenth of the time

const listeners = new Set();
let lostMs = 0; // time when the stream was lost, or 0 if it is connected or opening for the first time
let isStarted = false; // The first requests wait for the stream to open; otherwise they would have to be repeated.
let aheadMs = 0, gapMs = GAP_MS_MIN;

// Subscribes listener(name, data) to all events and returns a function that unsubscribes. "lost" and "open" report the
// state of the stream; events between the two are not replayed.
export function listen(listener) {
    listeners.add(listener);
    return () => listeners.delete(listener);
}

const emit = (name, data) => listeners.forEach((listener) => listener(name, data));

function begin() {
    isStarted = true;
    emit("open");
}

// Returns the current time on the node's clock, which may differ from the browser's.
export const nowMs = () => Date.now() + aheadMs;

// Returns the minimum interval between two fleet-wide queries.
export const getGapMs = () => gapMs;

// Updates the clock offset and the request interval from a fresh /v1/status reply.
export function setNode({ time_ms: wallMs, members }) {
    aheadMs = Math.abs(wallMs - Date.now()) > 3000 ? wallMs - Date.now() : 0;
    gapMs = Math.max(GAP_MS_MIN, GAP_MS_PER_NODE * members.alive);
}

// Opens the event stream and reconnects with exponential backoff. Returns a function that disconnects.
export function connect() {
    let current, timer, retryMs = RETRY_MS_MIN;
    const stop = () => {
        clearTimeout(timer);
        current?.abort();
        current = null;
    };
    const after = (delayMs, act) => {
        clearTimeout(timer);
        timer = setTimeout(act, delayMs);
    };
    async function follow() {
        stop();
        if (document.hidden) return;
        const own = (current = new AbortController());
        const onActivity = () => after(SILENCE_MS_MAX, () => own.abort());
        const onOpen = () => {
            [lostMs, retryMs] = [0, RETRY_MS_MIN];
            begin();
        };
        onActivity();
        await stream("/v1/events", {}, { signal: own.signal, onOpen, onActivity, onEvent: emit }).catch(() => {});
        if (current !== own) return;
        lostMs ||= nowMs();
        emit("lost");
        after(retryMs, follow);
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX);
    }
    document.addEventListener("visibilitychange", follow);
    follow();
    setTimeout(() => isStarted || begin(), BEGIN_MS_MAX);
    return () => {
        document.removeEventListener("visibilitychange", follow);
        stop();
    };
}

export function useLostMs() {
    const [value, setValue] = useState(lostMs);
    useLayoutEffect(() => listen(() => setValue(lostMs)), []);
    return value;
}

// Returns the node's current time and re-renders the component every second.
export function useNow() {
    const [, setTick] = useState(0);
    useEffect(() => {
        const timer = setInterval(() => document.hidden || setTick((tick) => tick + 1), 1000);
        return () => clearInterval(timer);
    }, []);
    return nowMs();
}

// Calls `load` now and then every `everyMs`, one call at a time and rate-limited. Returns a function that requests an
// earlier reload.
function rateLimited(load, everyMs, signal) {
    let isBusy = false, isPending = false, freeMs = 0, timer;
    async function run() {
        if (signal.aborted || document.hidden) return (isBusy = false); // the next "open" event triggers a reload
        const startedMs = performance.now();
        isPending = false;
        await load();
        const endedMs = performance.now();
        freeMs = Math.max(freeMs, startedMs) + Math.max(gapMs, Math.min(REST_FACTOR * (endedMs - startedMs), everyMs));
        isBusy = false;
        if (isPending) refresh();
        else timer = setTimeout(refresh, everyMs);
    }
    function refresh() {
        isPending = true;
        if (isBusy) return;
        isBusy = true;
        clearTimeout(timer);
        const waitMs = freeMs - performance.now() - BURST_COUNT * GAP_MS_MIN;
        if (waitMs > 0) timer = setTimeout(run, waitMs);
        else run();
    }
    if (isStarted) refresh();
    return refresh;
}

// Returns { answer, error } from load(signal). Reloads when `key` changes, after events for which on(name, data) is
// true, and every `everyMs`. A falsy key loads nothing. The previous answer is kept during a reload or after a failed
// one, but across a key change only if `keeps` is set.
export function useLoad(key, load, { on, everyMs = 15000, keeps = false } = {}) {
    const [state, setState] = useState({});
    useLayoutEffect(() => {
        if (!key) return;
        const control = new AbortController();
        const show = (change) => control.signal.aborted || setState(change);
        const refresh = rateLimited(() => load(control.signal).then(
            (answer) => show({ key, answer }),
            (error) => show((old) => ({ key, error, answer: old.key === key && error.status !== 404 ? old.answer : undefined })),
        ), everyMs, control.signal);
        const unlisten = listen((name, data) => (name === "open" || on?.(name, data)) && refresh());
        return () => {
            unlisten();
            control.abort();
        };
    }, [key]);
    return key && (keeps || state.key === key) ? state : {};
}

// Calls useLoad for a single API request. A change of `options.revision` counts as a change of the key.
export const useQuery = (path, parameters, options) =>
    useLoad(path && `${path}${queryOf(parameters)} ${options?.revision}`, (signal) => ask(path, parameters, { signal }), options);

// Returns { answer, error } for a module that load() imports on demand. Such a module must import only its library:
// code that it shared with page.js would become a further file, which every view has to wait for.
export function useModule(load) {
    const [state, setState] = useState({});
    const fail = () => setState({ error: new Error("A part of this page could not be loaded; reload the page.") });
    useLayoutEffect(() => void load().then((answer) => setState({ answer }), fail), []);
    return state;
}

// Returns a predicate for the `on` option that matches events with any of these names.
export const kinds = (...names) => (name) => names.includes(name);
