// page.jsx - the shell: the token, the bar at the top, and which view is shown.
//
//   api.js < route.js, live.js, words.js < parts.jsx < a file for each view < page.jsx
//
// A view is a component that gets { route, status }; status is what useAsk gives for /v1/status.
import "./page.css";
import "./views.css";
import { render } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { getToken, partsOf, setToken, watchToken } from "./api.js";
import { Edit } from "./edit.jsx";
import { Jobs } from "./jobs.jsx";
import { connect, nowMs, setNode, useAsk, useLostMs } from "./live.js";
import { Nodes } from "./nodes.jsx";
import { Now } from "./now.jsx";
import { State } from "./parts.jsx";
import { linkTo, useRoute } from "./route.js";
import { Run } from "./run.jsx";
import { Settle } from "./settle.jsx";
import { Timeline } from "./timeline.jsx";
import { shortJob, time } from "./words.js";

// Those with a title are in the bar, in this order; the others are `below` one of them.
const VIEWS = {
    now: { title: "Now", View: Now },
    timeline: { title: "Timeline", View: Timeline },
    jobs: { title: "Jobs", View: Jobs },
    nodes: { title: "Nodes", View: Nodes },
    settle: { title: "To settle", View: Settle },
    run: { below: "timeline", View: Run },
    edit: { below: "jobs", View: Edit },
};

const Nowhere = () => <><h1>There is no such page</h1><p><a href="#/">See what is going on now</a></p></>;

function TokenForm({ wasRefused }) {
    const submit = (event) => {
        event.preventDefault();
        setToken(event.target.elements.token.value.trim().replace(/^.*#token=/, ""));
    };
    return (
        <main class="gate">
            <h1>katydid</h1>
            {wasRefused && <p class="note bad" role="alert">The node does not take that token.</p>}
            <p>Type <code>katydid web --token</code> on this node for the token of its agent, or open the link
                that <code>katydid web</code> has printed.</p>
            <form class="tools" onSubmit={submit}>
                <input name="token" type="password" aria-label="Token" placeholder="Token" pattern="[ -~]+" required autofocus />
                <button class="primary">Open</button>
            </form>
        </main>
    );
}

function Bar({ view, node, lostMs }) {
    return (
        <header class="bar">
            <strong><img src="icon.svg" alt="" />{node?.fleet_name ?? "katydid"}</strong>
            <nav>
                {Object.entries(VIEWS).filter(([, { title }]) => title).map(([name, { title }]) => (
                    <a href={linkTo(name)} aria-current={name === view ? "page" : undefined}>{title}</a>
                ))}
            </nav>
            <span class="quiet seen">
                {node && <span>as {node.node} sees it </span>}
                {lostMs ? <State word="not connected" tone="bad" /> : node && <State word="live" tone="good" />}
            </span>
        </header>
    );
}

// A view that breaks leaves the others to be used.
function Guarded({ children }) {
    const [error] = useErrorBoundary((caught) => console.error(caught));
    return error ? <p class="note bad" role="alert">This view cannot be shown: {error.message}</p> : children;
}

const changesStatus = (name, data) => (name === "run" ? data.outcome : name === "member" || name === "job");

function Shell({ route }) {
    const status = useAsk("/v1/status", {}, { on: changesStatus, everyMs: 5000 });
    const [node] = partsOf(status.answer, "status");
    const { title = route.view, below = route.view, View = Nowhere } = Object.hasOwn(VIEWS, route.view) ? VIEWS[route.view] : {};
    const lostMs = useLostMs(), main = useRef(), place = `${route.view}/${route.subject}`;
    useLayoutEffect(connect, []);
    useLayoutEffect(() => node && setNode(node), [node]);
    useEffect(() => {
        const needs = node?.problems.length ? `(${node.problems.length}) ` : "";
        document.title = `${needs}${shortJob(route.subject) || title} · ${node?.fleet_name ?? "katydid"}`;
    });
    useLayoutEffect(() => { // as after a link to another page; but who is in the bar stays there
        scrollTo(0, 0);
        if (document.activeElement === document.body && node) main.current.focus({ preventScroll: true });
    }, [place]);
    return (
        <>
            <Bar view={below} node={node} lostMs={lostMs} />
            <main ref={main} tabIndex={-1}>
                {lostMs > 0 && (
                    <p class="note bad" role="alert">
                        Not connected since {time(lostMs, nowMs())}; this is how it was then. Trying again.
                    </p>
                )}
                <Guarded key={place}><View route={route} status={status} /></Guarded>
            </main>
        </>
    );
}

function Page() {
    const route = useRoute();
    const [{ wasRefused }, setGate] = useState({});
    useLayoutEffect(() => watchToken((refused) => setGate({ wasRefused: refused })), []);
    return getToken() ? <Shell key={getToken()} route={route} /> : <TokenForm wasRefused={wasRefused} />;
}

addEventListener("keydown", (event) => {
    const search = document.querySelector("[type=search]");
    if (event.key !== "/" || !search || event.target.matches("input, textarea, select")) return;
    event.preventDefault();
    search.focus();
});

render(<Page />, document.body);
