// jobs.jsx - the paginated job list, failing jobs first; searching and counting happen on the node. Route:
// #/jobs?search=&show=&node=&after=
import { useEffect } from "preact/hooks";
import { ask, itemsOf, queryOf } from "./api.js";
import { Job } from "./job.jsx";
import { JobState, useRunning } from "./job_state.jsx";
import { kinds, useLoad } from "./live.js";
import { NoJobs } from "./overview.jsx";
import { LoadState, JobLink, NodeLink, Relative, Search, Sentence, State, Table } from "./components.jsx";
import { Outcome, useOperator, useSigning } from "./operator.jsx";
import { go, linkTo, replace } from "./route.js";
import { JobStrip } from "./rows.jsx";
import { count, number } from "./format.js";

const PAGE_COUNT = 50;
const FIELDS = "name,when_text,where_text,owner,paused,next,last,health,retry,state_unknown,problem,conflict_count,rollout,job_count,match_count";
const FILTERS = [["", "All"], ["failed", "Failing"], ["paused", "Paused"], ["conflicts", "Conflicts"]];

const columnsOf = (running) => [
    ["Job", (job) => (
        <>
            <JobLink job={job.name} /> {job.conflict_count > 0 && <State word="conflict" tone="warn" />}
            {job.rollout && <div class="quiet">{job.rollout.summary}</div>}
            {job.problem && <div class="quiet"><Sentence text={job.problem} /></div>}
        </>
    ), "name"],
    ["When", (job) => job.when_text, "wide"],
    ["Where", (job) => job.where_text, "wide"],
    ["Last run", (job) => <JobState job={job} running={running} />, "last"],
    ["Outcomes", (job) => <JobStrip job={job.name} />, "outcomes"],
    ["Next", (job) => (job.paused ? <span class="state warn">paused</span> : !job.rollout && <Relative atMs={job.next_ms} isAhead />), "tight next"],
    ["Owner", (job) => <NodeLink name={job.owner} />, "wide"],
];

// Returns a page of jobs in name order. The first page also has `failing`, the answer for the failing jobs of all pages.
async function loadJobs(parameters, signal) {
    const list = (more) => ask("/v1/jobs", { ...parameters, fields: FIELDS, ...more }, { signal });
    // Request one extra row to find out whether there is a next page.
    const [page, failing] = await Promise.all([list({ limit: PAGE_COUNT + 1 }), parameters.failed || parameters.after ? undefined : list({ failed: true, limit: PAGE_COUNT })]);
    return { ...page, failing };
}

function List({ query: { search = "", show = "", node = "", after = "" } }) {
    const parameters = { search: search.trim(), node, after };
    for (const [name] of FILTERS) parameters[name] = name && name === show;
    const asked = useLoad(`jobs${queryOf(parameters)}`, (signal) => loadJobs(parameters, signal), { on: kinds("run", "job", "member"), everyMs: 5000, keeps: true });
    const found = itemsOf(asked.answer, "job"), page = found.slice(0, PAGE_COUNT), [tally] = itemsOf(asked.answer, "tally");
    const failing = itemsOf(asked.answer?.failing, "job"), failingCount = itemsOf(asked.answer?.failing, "tally")[0]?.match_count;
    const jobs = [...failing, ...page.filter((job) => !failing.some(({ name }) => name === job.name))];
    const link = (change) => linkTo("jobs", "", { search, show, node, ...change });
    const session = useOperator(), signing = useSigning(), running = useRunning(), isFiltered = search || show || node;
    useEffect(() => void scrollTo(0, 0), [after]);
    return (
        <>
            <div class="heading">
                <h1>Jobs {tally && <small>{isFiltered && `${number(tally.match_count)} of `}{number(tally.job_count)}</small>}</h1>
                <div class="tools">
                    <a class="button" href={linkTo("graph")}>Graph</a>
                    {session?.canSign && <a class="button" href={linkTo("edit")}>New job</a>}
                </div>
            </div>
            <Outcome of={signing} />
            <div class="tools">
                <Search label="Search jobs" value={search} onChange={(text) => replace(link({ search: text }))} />
                {FILTERS.map(([name, title]) => (
                    <button aria-pressed={show === name} onClick={() => go(link({ show: name }))}>{title}</button>
                ))}
                {node && <button aria-pressed onClick={() => go(link({ node: "" }))}>Owned by {node} ✕</button>}
            </div>
            {failingCount > failing.length && <p class="note bad"><a href={link({ show: "failed" })}>{number(failingCount)} jobs are failing</a>; {failing.length} of them come first.</p>}
            <Table rows={jobs} keyOf={({ name }) => name} columns={columnsOf(running)} />
            {tally && !jobs.length && (tally.job_count ? <p class="quiet">None of {count(tally.job_count, "job")} matches.</p> : <NoJobs />)}
            <div class="tools">
                {after && <a class="button" href={link({})}>First page</a>}
                {found.length > PAGE_COUNT && <a class="button" href={link({ after: page.at(-1).name })}>Next page</a>}
            </div>
            <LoadState of={asked} />
        </>
    );
}

export const Jobs = ({ route }) => (route.subject ? <Job subject={route.subject} /> : <List query={route.query} />);
