// live.js - keeps what is shown true: one stream of events for the tab, and answers that are asked for again.
//
// A browser has six connections to a host for all its tabs, so a hidden tab gives its stream up and asks nothing.
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { ask, queryOf, stream } from "./api.js";

const RETRY_MS_MIN = 500, RETRY_MS_MAX = 5000;
const BEGIN_MS_MAX = 500; // a proxy may hold a stream back
const SILENCE_MS_MAX = 45000; // the node sends heartbeats
const GAP_MS_MIN = 250; // between two askings of one question, in the long run
const GAP_MS_PER_NODE = 15; // many questions are passed on to every node
const BURST_COUNT = 4; // so many need not keep that gap: a run is claimed, starts and ends in a moment
const REST_FACTOR = 10; // a question keeps the node busy for a tenth of the time at most

const listeners = new Set();
let lostMs = 0; // since when there is no stream; 0: there is one, or the first is being opened
let isBegun = false; // what is asked before the stream is open has to be asked again, so the first questions wait for it
let aheadMs = 0, gapMs = GAP_MS_MIN;

// listener(name, data) hears each event, and "open" and "lost" of the stream: what happened between is not told.
export function listen(listener) {
    listeners.add(listener);
    return () => listeners.delete(listener);
}

const tell = (name, data) => listeners.forEach((listener) => listener(name, data));

function begin() {
    isBegun = true;
    tell("open");
}

// The time by the node's clock, which the reader's need not share.
export const nowMs = () => Date.now() + aheadMs;

// The least rest between two askings of the whole fleet.
export const getGapMs = () => gapMs;

// Takes a status that has just come.
export function setNode({ time_ms: wallMs, members }) {
    aheadMs = Math.abs(wallMs - Date.now()) > 3000 ? wallMs - Date.now() : 0;
    gapMs = Math.max(GAP_MS_MIN, GAP_MS_PER_NODE * members.alive);
}

// Follows the events until the function that is returned is called.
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
        const onHeard = () => after(SILENCE_MS_MAX, () => own.abort());
        const onOpen = () => {
            [lostMs, retryMs] = [0, RETRY_MS_MIN];
            begin();
        };
        onHeard();
        await stream("/v1/events", {}, { signal: own.signal, onOpen, onHeard, onEvent: tell }).catch(() => {});
        if (current !== own) return;
        lostMs ||= nowMs();
        tell("lost");
        after(retryMs, follow);
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX);
    }
    document.addEventListener("visibilitychange", follow);
    follow();
    setTimeout(() => isBegun || begin(), BEGIN_MS_MAX);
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

// The node's time, anew each second.
export function useNow() {
    const [, setTick] = useState(0);
    useEffect(() => {
        const timer = setInterval(() => document.hidden || setTick((tick) => tick + 1), 1000);
        return () => clearInterval(timer);
    }, []);
    return nowMs();
}

// Runs `load` now and after each wish(), one at a time and at a pace that the node can bear.
function paced(load, everyMs, signal) {
    let isBusy = false, isWished = false, freeMs = 0, timer;
    async function run() {
        if (signal.aborted || document.hidden) return (isBusy = false); // "open" wishes again
        const begunMs = performance.now();
        isWished = false;
        await load();
        const endedMs = performance.now();
        freeMs = Math.max(freeMs, begunMs) + Math.max(gapMs, Math.min(REST_FACTOR * (endedMs - begunMs), everyMs));
        isBusy = false;
        if (isWished) wish();
        else timer = setTimeout(wish, everyMs);
    }
    function wish() {
        isWished = true;
        if (isBusy) return;
        isBusy = true;
        clearTimeout(timer);
        const waitMs = freeMs - performance.now() - BURST_COUNT * GAP_MS_MIN;
        if (waitMs > 0) timer = setTimeout(run, waitMs);
        else run();
    }
    if (isBegun) wish();
    return wish;
}

// { answer, error } of load(signal), which is called anew when `key` changes (none: nothing is asked), after the
// events for which on(name, data) holds, and every so often. An answer stays while the next is on its way or
// has failed; after a change of the key only with `keeps`.
export function useLoad(key, load, { on, everyMs = 15000, keeps = false } = {}) {
    const [state, setState] = useState({});
    useLayoutEffect(() => {
        if (!key) return;
        const control = new AbortController();
        const show = (change) => control.signal.aborted || setState(change);
        const wish = paced(() => load(control.signal).then(
            (answer) => show({ key, answer }),
            (error) => show((old) => ({ key, error, answer: old.key === key && error.status !== 404 ? old.answer : undefined })),
        ), everyMs, control.signal);
        const unlisten = listen((name, data) => (name === "open" || on?.(name, data)) && wish());
        return () => {
            unlisten();
            control.abort();
        };
    }, [key]);
    return key && (keeps || state.key === key) ? state : {};
}

// The same for one question to the API.
export const useAsk = (path, parameters, options) =>
    useLoad(path && path + queryOf(parameters), (signal) => ask(path, parameters, { signal }), options);

// For `on`: events of these kinds.
export const kinds = (...names) => (name) => names.includes(name);
