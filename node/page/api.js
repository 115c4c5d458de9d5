// api.js - client for the HTTP API (/openapi.json) of the node that served the page. The token is stored per tab.

const TOKEN_KEY = "katydid.token";
const tokenWatchers = new Set();
let token = null;

function storage(use) {
    try {
        return use(sessionStorage);
    } catch {
        return null; // session storage is unavailable, so the token lasts only until the page is reloaded
    }
}

export const getToken = () => (token ??= storage((store) => store.getItem(TOKEN_KEY)) ?? "");

// Stores the API token ("" clears it) and notifies the watchers. `wasRefused` is true if the node rejected the old
// token.
export function setToken(value, wasRefused = false) {
    token = value;
    storage((store) => store.setItem(TOKEN_KEY, value));
    tokenWatchers.forEach((watcher) => watcher(wasRefused));
}

export function watchToken(watcher) {
    tokenWatchers.add(watcher);
    return () => tokenWatchers.delete(watcher);
}

// A failed API request. `status` is the HTTP status, or 0 if there was no response.
export class ApiError extends Error {
    constructor(status, text) {
        super(text);
        this.status = status;
    }
}

// Builds a URL query string. Omits empty, false and undefined values, and repeats the parameter for each item of an
// array.
export function queryOf(parameters = {}) {
    const pairs = Object.entries(parameters).flatMap(([name, value]) => [value].flat().map((one) => [name, one]));
    const text = new URLSearchParams(pairs.filter(([, value]) => value || value === 0)).toString();
    return text && `?${text.replace(/%2F/g, "/").replace(/%2C/g, ",")}`;
}

const throwNetworkError = (error) => {
    throw error.name === "AbortError" ? error : new ApiError(0, "the node is not responding");
};

// Sends a request and returns the Response, or throws an ApiError. If `body` is given, it is POSTed as JSON.
export async function request(path, parameters, { signal, body } = {}) {
    const sentToken = getToken();
    const headers = { Authorization: `Bearer ${sentToken}`, ...(body && { "Content-Type": "application/json" }) };
    const options = { method: body ? "POST" : "GET", headers, signal, body: body && JSON.stringify(body) };
    const response = await fetch(`.${path}${queryOf(parameters)}`, options).catch(throwNetworkError);
    if (response.ok) return response;
    if (response.status === 401 && sentToken === getToken()) setToken("", true);
    const failure = await response.json().catch(() => null);
    throw new ApiError(response.status, failure?.end?.text || `the node returned HTTP status ${response.status}`);
}

// Returns the whole body of a response that is not JSON. The node breaks off one that it cannot complete.
export const blobOf = (response) =>
    response.blob().catch((error) => {
        throw error.name === "AbortError" ? error : new ApiError(0, "the node broke the download off; try again");
    });

const TIME_KEYS = ["retry", "due", "triggered", "last_due", "claimed", "started", "ended", "at", "start", "next", "before", "after", "time",
    "submitted", "predicted_end", "expires"];

// The API sends times as RFC 3339 or null. This adds KEY_ms beside each: Unix milliseconds, or 0.
function addMilliseconds(object) {
    for (const key of TIME_KEYS) if (key in object) object[`${key}_ms`] = Date.parse(object[key]) || 0;
    [object.last, object.tasks, object.event_log, object.runs].flat().filter(Boolean).forEach(addMilliseconds);
    return object;
}

// Returns the response body: { replies, end } for paths under /v1.
export async function ask(path, parameters, options) {
    const answer = await (await request(path, parameters, options)).json().catch(throwNetworkError);
    answer.replies?.flatMap(Object.values).forEach(addMilliseconds);
    return answer;
}

// Returns the objects of one kind, as in itemsOf(answer, "run"); none if there is no answer yet.
export const itemsOf = (answer, name) => answer?.replies.flatMap((reply) => reply[name] ?? []) ?? [];
// Returns the runs, each followed by its tasks. `fields` must include "tasks".
export const runsWithTasks = (answer) => itemsOf(answer, "run").flatMap((run) => [run, ...run.tasks]);
// Returns the queue entries of all nodes. `fields` must include "runs".
export const queueEntriesOf = (answer) => itemsOf(answer, "queue").flatMap((queue) => queue.runs);

// Reads a server-sent event stream until it ends. Calls onOpen once, then onEvent(name, data) for each event.
// onActivity is called whenever any data arrives, including heartbeats.
export async function stream(path, parameters, { signal, onOpen, onActivity, onEvent }) {
    const reader = (await request(path, parameters, { signal })).body.getReader();
    const decoder = new TextDecoder();
    onOpen?.();
    for (let rest = ""; ; ) {
        const { done, value } = await reader.read().catch(throwNetworkError);
        if (done) return;
        onActivity?.();
        const blocks = (rest + decoder.decode(value, { stream: true })).split("\n\n");
        rest = blocks.pop();
        for (const block of blocks) {
            const [, name, data] = /^event: (\w+)\ndata: ([^\n]*)$/.exec(block) ?? [];
            if (name) onEvent(name, addMilliseconds(JSON.parse(data)));
        }
    }
}

export const bytesOf = (base64) => Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
