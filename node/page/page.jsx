// page.jsx - entry point: the token form, the navigation bar and the choice of view.
//
//   Import order: api.js < route.js, live.js, format.js < components.jsx < one file per view < page.jsx
//
// A view is a component with the props { route, status }, where status is the useQuery result for /v1/status.
import "./page.css";
import "./views.css";
import "./job.css";
import "./log.css";
import "uplot/dist/uPlot.min.css";
import { render } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { getToken, itemsOf, setToken, watchToken } from "./api.js";
import { Batches } from "./batches.jsx";
import { Chain } from "./chain.jsx";
import { Changes } from "./changes.jsx";
import { Edit } from "./edit.jsx";
import { Graph } from "./graph.jsx";
import { Jobs } from "./jobs.jsx";
import { connect, nowMs, setNode, useQuery, useLostMs } from "./live.js";
import { Nodes } from "./nodes.jsx";
import { Overview } from "./overview.jsx";
import { State } from "./components.jsx";
import { linkTo, useRoute } from "./route.js";
import { Run } from "./run.jsx";
import { Conflicts } from "./conflicts.jsx";
import { Timeline } from "./timeline.jsx";
import { shortJob, time } from "./format.js";

// Views with a title appear in the navigation bar, in this order. The others highlight the entry named by `below`.
const VIEWS = {
    now: { title: "Overview", View: Overview },
    timeline: { title: "Timeline", View: Timeline },
    jobs: { title: "Jobs", View: Jobs },
    batches: { title: "Batches", View: Batches },
    nodes: { title: "Nodes", View: Nodes },
    history: { title: "History", View: Changes },
    settle: { title: "Conflicts", View: Conflicts },
    run: { below: "timeline", View: Run },
    chain: { below: "jobs", View: Chain },
    graph: { below: "jobs", View: Graph },
    edit: { below: "jobs", View: Edit },
};

const NotFound = () => <><h1>Page not found</h1><p><a href="#/">Go to the overview</a></p></>;

function TokenForm({ wasRefused }) {
    const submit = (event) => {
        event.preventDefault();
        setToken(event.target.elements.token.value.trim().replace(/^.*#token=/, ""));
    };
    return (
        <main class="gate">
            <h1>katydid</h1>
            {wasRefused && <p class="note bad" role="alert">The node rejected that token.</p>}
            <p>Run <code>katydid web --token</code> on this node to get its API token, or open the link
                that <code>katydid web</code> printed.</p>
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
                {node && <span>as seen by {node.node} </span>}
                {lostMs ? <State word="not connected" tone="bad" /> : node && <State word="live" tone="good" />}
            </span>
        </header>
    );
}

// Error boundary: an exception in one view leaves the other views usable.
function ErrorBoundary({ children }) {
    const [error] = useErrorBoundary((caught) => console.error(caught));
    return error ? <p class="note bad" role="alert">This view cannot be shown: {error.message}</p> : children;
}

const changesStatus = (name, data) => (name === "run" ? data.outcome : name === "member" || name === "job");

function Shell({ route }) {
    const status = useQuery("/v1/status", {}, { on: changesStatus, everyMs: 5000 });
    const [node] = itemsOf(status.answer, "status");
    const { title = route.view, below = route.view, View = NotFound } = Object.hasOwn(VIEWS, route.view) ? VIEWS[route.view] : {};
    const lostMs = useLostMs(), main = useRef(), place = `${route.view}/${route.subject}`;
    useLayoutEffect(connect, []);
    useLayoutEffect(() => node && setNode(node), [node]);
    useEffect(() => {
        const needs = node?.problems.length ? `(${node.problems.length}) ` : "";
        document.title = `${needs}${shortJob(route.subject) || title} · ${node?.fleet_name ?? "katydid"}`;
    });
    // On navigation, scroll to the top and focus the content, unless the navigation bar has the focus.
    useLayoutEffect(() => {
        scrollTo(0, 0);
        if (document.activeElement === document.body && node) main.current.focus({ preventScroll: true });
    }, [place]);
    return (
        <>
            <Bar view={below} node={node} lostMs={lostMs} />
            <main ref={main} tabIndex={-1}>
                {lostMs > 0 && (
                    <p class="note bad" role="alert">
                        Not connected since {time(lostMs, nowMs())}; the data below may be out of date. Reconnecting.
                    </p>
                )}
                <ErrorBoundary key={place}><View route={route} status={status} /></ErrorBoundary>
            </main>
        </>
    );
}

function Page() {
    const route = useRoute();
    const [{ wasRefused }, setLogin] = useState({});
    useLayoutEffect(() => watchToken((refused) => setLogin({ wasRefused: refused })), []);
    return getToken() ? <Shell key={getToken()} route={route} /> : <TokenForm wasRefused={wasRefused} />;
}

addEventListener("keydown", (event) => {
    const search = document.querySelector("[type=search]");
    if (event.key !== "/" || !search || event.target.matches("input, textarea, select")) return;
    event.preventDefault();
    search.focus();
});

render(<Page />, document.body);
