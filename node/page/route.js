// route.js - hash-based routing: parses and builds URLs of the form #/VIEW/SUBJECT?NAME=VALUE.
import { useEffect, useState } from "preact/hooks";
import { queryOf, setToken } from "./api.js";

function decode(text) {
    try {
        return decodeURIComponent(text);
    } catch {
        return text;
    }
}

// Moves a token from the URL into storage, so that it stays out of the browser history and of shared links.
function consumeToken() {
    const [, token] = /^#token=(\w*)/.exec(location.hash) ?? [];
    if (token === undefined) return;
    history.replaceState(null, "", "#/");
    setToken(token);
}

function read() {
    consumeToken();
    const [, view, subject, query] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash);
    return { view: view || "now", subject: decode(subject), query: Object.fromEntries(new URLSearchParams(query)) };
}

// Returns the current route, { view, subject, query }, and re-renders when it changes.
export function useRoute() {
    const [route, setRoute] = useState(read);
    useEffect(() => {
        const follow = () => setRoute(read());
        addEventListener("hashchange", follow);
        follow();
        return () => removeEventListener("hashchange", follow);
    }, []);
    return route;
}

export const linkTo = (view, subject = "", query = {}) =>
    `#/${view}${subject && `/${encodeURIComponent(subject).replace(/%2F/g, "/")}`}${queryOf(query)}`;

// Returns the link to a run, or to a due time that had no run.
export const linkToRun = ({ job, run, due_ms }) => linkTo("run", job, { at_ms: due_ms || "", run });

export function go(link) {
    location.hash = link;
}

// Changes the URL without adding a history entry. Used for updates on every keystroke or drag.
export function replace(link) {
    history.replaceState(null, "", link);
    dispatchEvent(new Event("hashchange"));
}
