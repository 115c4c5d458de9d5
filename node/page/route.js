// route.js - where in the page one is, as the address has it: #/VIEW/SUBJECT?NAME=VALUE. All links are made here.
import { useEffect, useState } from "preact/hooks";
import { queryOf, setToken } from "./api.js";

function decode(text) {
    try {
        return decodeURIComponent(text);
    } catch {
        return text;
    }
}

// A token must stay neither in the history nor in a link that is passed on.
function takeToken() {
    const [, token] = /^#token=(\w*)/.exec(location.hash) ?? [];
    if (token === undefined) return;
    history.replaceState(null, "", "#/");
    setToken(token);
}

function read() {
    takeToken();
    const [, view, subject, query] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash);
    return { view: view || "now", subject: decode(subject), query: Object.fromEntries(new URLSearchParams(query)) };
}

// { view, subject, query }; for the shell, which hands it to the view.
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

// Of a run, or of a due time for which nothing ran.
export const linkToRun = ({ job, run, due_ms }) => linkTo("run", job, { at_ms: due_ms || "", run });

export function go(link) {
    location.hash = link;
}

// For what changes with each key or move: it leaves no step in the history.
export function replace(link) {
    history.replaceState(null, "", link);
    dispatchEvent(new Event("hashchange"));
}
