// api.js - asking the node that served the page (/openapi.json), with the token of this tab.

const TOKEN_KEY = "katydid.token";
const tokenWatchers = new Set();
let token = null;

function storage(use) {
    try {
        return use(sessionStorage);
    } catch {
        return null; // a browser that keeps nothing: the token lasts until the page is loaded again
    }
}

export const getToken = () => (token ??= storage((kept) => kept.getItem(TOKEN_KEY)) ?? "");

// "": there is none; `wasRefused` says why.
export function setToken(value, wasRefused = false) {
    token = value;
    storage((kept) => kept.setItem(TOKEN_KEY, value));
    tokenWatchers.forEach((watcher) => watcher(wasRefused));
}

export function watchToken(watcher) {
    tokenWatchers.add(watcher);
    return () => tokenWatchers.delete(watcher);
}

// What the node said against a request. `status` is that of HTTP; 0: nothing came.
export class Refusal extends Error {
    constructor(status, text) {
        super(text);
        this.status = status;
    }
}

// What is empty, false or undefined is left out; of a list each is named.
export function queryOf(parameters = {}) {
    const pairs = Object.entries(parameters).flatMap(([name, value]) => [value].flat().map((one) => [name, one]));
    const text = new URLSearchParams(pairs.filter(([, value]) => value || value === 0)).toString();
    return text && `?${text.replace(/%2F/g, "/").replace(/%2C/g, ",")}`;
}

const silence = (error) => {
    throw error.name === "AbortError" ? error : new Refusal(0, "the node does not answer");
};

// The Response, if it is a good one. With `body` it is a POST of that as JSON.
export async function request(path, parameters, { signal, body } = {}) {
    const shown = getToken();
    const headers = { Authorization: `Bearer ${shown}`, ...(body && { "Content-Type": "application/json" }) };
    const options = { method: body ? "POST" : "GET", headers, signal, body: body && JSON.stringify(body) };
    const response = await fetch(`.${path}${queryOf(parameters)}`, options).catch(silence);
    if (response.ok) return response;
    if (response.status === 401 && shown === getToken()) setToken("", true);
    const said = await response.json().catch(() => null);
    throw new Refusal(response.status, said?.end?.text || `the node answers with status ${response.status}`);
}

const TIME_KEYS = ["due", "last_due", "claimed", "started", "ended", "at", "start", "next", "before", "after", "time"];

// The API sends times as RFC 3339 or null. This adds KEY_ms beside each: Unix milliseconds, or 0.
function addMilliseconds(object) {
    for (const key of TIME_KEYS) if (key in object) object[`${key}_ms`] = Date.parse(object[key]) || 0;
    [object.last, object.parts, object.story, object.runs].flat().filter(Boolean).forEach(addMilliseconds);
    return object;
}

// Returns the response body: { replies, end } for paths under /v1.
export async function ask(path, parameters, options) {
    const answer = await (await request(path, parameters, options)).json().catch(silence);
    answer.replies?.flatMap(Object.values).forEach(addMilliseconds);
    return answer;
}

// Returns the objects of one kind, as in partsOf(answer, "run"); none if there is no answer yet.
export const partsOf = (answer, name) => answer?.replies.flatMap((reply) => reply[name] ?? []) ?? [];
// Returns the runs, each followed by its tasks. `fields` must include "parts".
export const runsWithTasks = (answer) => partsOf(answer, "run").flatMap((run) => [run, ...run.parts]);
// Returns the queue entries of all nodes. `fields` must include "runs".
export const turnsOf = (answer) => partsOf(answer, "queue").flatMap((queue) => queue.runs);

// Calls onEvent(name, data) for each server-sent event, and onOpen once before; returns when the stream ends.
// onHeard is called for whatever comes, heartbeats too.
export async function stream(path, parameters, { signal, onOpen, onHeard, onEvent }) {
    const reader = (await request(path, parameters, { signal })).body.getReader();
    const decoder = new TextDecoder();
    onOpen?.();
    for (let rest = ""; ; ) {
        const { done, value } = await reader.read().catch(silence);
        if (done) return;
        onHeard?.();
        const blocks = (rest + decoder.decode(value, { stream: true })).split("\n\n");
        rest = blocks.pop();
        for (const block of blocks) {
            const [, name, data] = /^event: (\w+)\ndata: ([^\n]*)$/.exec(block) ?? [];
            if (name) onEvent(name, addMilliseconds(JSON.parse(data)));
        }
    }
}

export const bytesOf = (base64) => Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
