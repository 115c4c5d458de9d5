// changes.jsx - who changed what, with diffs and revert, as `katydid history` lists it. Routes: #/history, #/history/JOB
//
// A revert is signed like an edit: only the text whose diff is on screen, and only if the job has not changed since.
import { useEffect, useState } from "preact/hooks";
import { ask } from "./api.js";
import { kinds, nowMs, useLoad } from "./live.js";
import { Diff, JobLink, LoadState, Search, Sentence } from "./components.jsx";
import { Outcome, ReadOnly, useOperator, useSigning, withoutFileName } from "./operator.jsx";
import { linkTo } from "./route.js";
import { count, shortJob, time } from "./format.js";

const CHANGE_COUNT = 50, MORE_FACTOR = 4, OPEN_LINE_COUNT_MAX = 6, DATED_MS = 60000;
const VERSION_ACTIONS = ["add", "edit", "rm"], JOB_ACTIONS = [...VERSION_ACTIONS, "pause", "resume", "run"];

async function loadChanges(job, limit, signal) {
    const { done, said } = await ask("/person/history", {}, { body: { job: job || undefined, limit: String(limit) }, signal });
    if (!done) throw new Error("These changes are too large for the page; see `katydid history --diff`.");
    return { ...done, said };
}

// Returns the revert that a change offers, { label, which, isDeleted }, if any. A version is named by its number where
// that is unambiguous, because `revert` then refuses one whose author may no longer define the job.
function revertOf(change, changes) {
    if (!VERSION_ACTIONS.includes(change.action)) return undefined;
    const versions = changes.filter(({ action, subject }) => subject === change.subject && VERSION_ACTIONS.includes(action));
    const isDeleted = versions[0].action === "rm";
    if (change === versions[0]) return change.action === "add" ? undefined : { label: isDeleted ? "Restore" : "Undo", isDeleted };
    const isNewest = versions.find(({ action, version }) => action !== "rm" && version === change.version) === change;
    return change.action === "rm" ? undefined : { label: `Revert to version ${change.version}`, which: isNewest ? String(change.version) : change.record, isDeleted };
}

async function loadPlan(job, { which, isDeleted }) {
    const { version } = isDeleted ? { version: "" } : await ask("/person/job", { job });
    const { text, said } = await ask("/person/earlier", {}, { body: { job, which } });
    const check = await ask("/person/check", {}, { body: { text, version } });
    return { ...check, draft: { text, version }, said: `${said}\n${withoutFileName(check.said)}`.trim() };
}

// Shows what a revert would change in the present job, and signs it. The plan is loaded once, so it cannot change unseen.
export function Revert({ job, revert, onClose, staysInView }) {
    const [plan, setPlan] = useState({}), { answer } = plan, signing = useSigning();
    useEffect(() => void loadPlan(job, revert).then((loaded) => setPlan({ answer: loaded }), (error) => setPlan({ error })), []);
    const sign = () => signing.sign("apply", answer.draft, `${revert.isDeleted ? "Restored" : "Reverted"} ${job}.`, () => (staysInView ? void onClose() : linkTo("jobs", job)));
    return (
        <div class="note warn revert">
            <LoadState of={plan} />
            {answer && <p class="lines"><Sentence text={answer.said} /></p>}
            {answer?.is_fine && (answer.diff ? <Diff text={answer.diff} /> : <p>The job is the same as that version.</p>)}
            <div class="tools">
                <button class="primary" disabled={!answer?.diff || signing.isBusy} onClick={sign}>{revert.label}</button>
                <button onClick={onClose}>Close</button>
            </div>
            <Outcome of={signing} />
        </div>
    );
}

// Returns the marks that `katydid history` gives a change.
function marksOf({ at, arrived, verified, superseded, after_revocation }) {
    const isDated = at && arrived && Math.abs(Date.parse(at) - Date.parse(arrived)) > DATED_MS;
    return [after_revocation && "after revocation", superseded && "superseded", isDated && `dated ${time(Date.parse(at), nowMs())}`,
        !verified && "signature not checked"].filter(Boolean);
}

function Change({ change, revert }) {
    const { arrived, by, key, action, subject, version, detail, diff, beyond_diff: rest } = change, marks = marksOf(change);
    const [chosen, setChosen] = useState(), lineCount = diff?.trimEnd().split("\n").length, isFolded = lineCount > OPEN_LINE_COUNT_MAX;
    const summary = !diff || isFolded ? detail : "";
    return (
        <li>
            <span class="quiet">{arrived && time(Date.parse(arrived), nowMs())} <span title={`key ${key}`}>by {by}</span></span>
            <div>
                {revert && <button class="link" aria-expanded={Boolean(chosen)} onClick={() => setChosen(chosen ? undefined : revert)}>{revert.label}…</button>}
                <strong>{action}</strong> {JOB_ACTIONS.includes(action) ? <a href={linkTo("history", subject)}>{subject}</a> : subject !== action && subject}{" "}
                {marks.length > 0 && <strong>({marks.join("; ")}) </strong>}
                <span class="quiet">{[version && `version ${version}`, summary, !summary.endsWith(rest) && rest.trim()].filter(Boolean).join("; ")}</span>
                {diff && (isFolded ? <details><summary>{count(lineCount, "line")}</summary><Diff text={diff} /></details> : <Diff text={diff} />)}
                {chosen && <Revert job={subject} revert={chosen} onClose={() => setChosen()} />}
            </div>
        </li>
    );
}

function List({ job, session }) {
    const [limit, setLimit] = useState(CHANGE_COUNT), [search, setSearch] = useState(""), wanted = search.trim().toLowerCase();
    const asked = useLoad(limit, (signal) => loadChanges(job, limit, signal), { on: kinds("job"), everyMs: 30000, keeps: true });
    const { changes = [], more, said } = asked.answer ?? {};
    const shown = changes.filter(({ by, action, subject, detail, diff }) => [by, action, subject, detail, diff].join(" ").toLowerCase().includes(wanted));
    return (
        <>
            {!session.canSign && <ReadOnly session={session} command={`katydid revert ${job || "JOB"}`} />}
            <div class="tools"><Search label="Search these changes" value={search} onChange={setSearch} /></div>
            {said && <p class="note warn lines"><Sentence text={said} /></p>}
            <ul class="changes">{shown.map((change) => <Change key={change.record} change={change} revert={session.canSign && revertOf(change, changes)} />)}</ul>
            {asked.answer && !shown.length && <p class="quiet">None of {count(changes.length, "change")} matches.</p>}
            {more && <button onClick={() => setLimit(MORE_FACTOR * limit)}>Load older changes</button>}
            <LoadState of={asked} />
        </>
    );
}

export function Changes({ route }) {
    const job = shortJob(route.subject), session = useOperator();
    return (
        <>
            <h1>History{job && <> of <JobLink job={job} /></>}</h1>
            {session && (session.isServed ? <List job={job} session={session} /> : (
                <p>The command line checks the signatures of the history, so a page that the agent serves cannot show it. Open the
                    link that <code>katydid web</code> prints, or run <code>katydid history {job} --diff</code>.</p>
            ))}
        </>
    );
}
