// edit.jsx - job editor: a form, the job file, the output of `check` and a diff. Routes: #/edit/JOB, or #/edit for a new job.
//
// The page signs only the text whose diff is on screen, and only if the job is still at the version that was loaded.
import { useEffect, useState } from "preact/hooks";
import { ask } from "./api.js";
import { Form } from "./form.jsx";
import { useLoad } from "./live.js";
import { Diff, LoadState, Lines, Section } from "./components.jsx";
import { Outcome, ReadOnly, useOperator, useSigning, withoutFileName } from "./operator.jsx";
import { linkTo } from "./route.js";
import { shortJob } from "./format.js";

const TYPING_MS = 300;
const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;
const newJob = (user) => ({ version: "", conflicts: [], text: `katydid: 1\njobs:\n  hello:\n    shell: date\n    user: ${user}\n    every: 1h\n    zone: ${ZONE}\n` });

// Unsaved drafts by job name. They survive navigation to other views.
const drafts = new Map();
addEventListener("beforeunload", (event) => drafts.size && event.preventDefault());

// Validates the draft after a pause in typing. Returns { answer, error, isCurrent }; isCurrent is false while the
// result still belongs to an earlier draft.
function useCheck(body) {
    const [state, setState] = useState({});
    useEffect(() => {
        const control = new AbortController();
        const show = (result) => control.signal.aborted || setState({ body, ...result });
        const check = () => ask("/person/check", {}, { body, signal: control.signal }).then((answer) => show({ answer }), (error) => show({ error }));
        const timer = setTimeout(check, state.body ? TYPING_MS : 0);
        return () => {
            clearTimeout(timer);
            control.abort();
        };
    }, [body]);
    return { ...state, isCurrent: state.body === body };
}

const Conflicts = ({ conflicts, onSelect }) => conflicts.map(({ text, by }) => (
    <Section title="Conflicting version" aside={`by ${by}; not in effect`}>
        <Lines text={text} />
        <button onClick={() => onSelect(text)}>Edit this version</button>
    </Section>
));

// `check` ends with a verdict on the file alone, which the warnings from the fleet may contradict.
const withoutVerdict = (explanation) => explanation.trimEnd().split("\n").slice(0, -1).join("\n");

const Explanation = ({ check, check: { answer } }) => (
    <Section title="Explanation">
        {answer?.said && <p class={`note lines ${answer.is_fine ? "warn" : "bad"}`} role="alert">{withoutFileName(answer.said)}</p>}
        {answer?.explanation && <Lines class="explanation" text={withoutVerdict(answer.explanation)} />}
        <LoadState of={check} />
    </Section>
);

function Editor({ job, stored, session }) {
    const signing = useSigning();
    const [draft, setDraft] = useState(drafts.get(job) ?? { text: stored.text, version: stored.version });
    const check = useCheck(draft), { answer } = check, hasConflicts = stored.conflicts.length > 0;
    const change = (text, version = draft.version) => {
        setDraft({ text, version });
        if (text === stored.text) drafts.delete(job);
        else drafts.set(job, { text, version });
    };
    const save = () => signing.sign("apply", draft, "Saved.", ({ added, changed }) => {
        drafts.delete(job);
        return linkTo("jobs", added[0] ?? changed[0] ?? job);
    });
    const canSave = check.isCurrent && answer?.is_fine && (answer.diff || hasConflicts) && !signing.isBusy;
    return (
        <>
            <Conflicts conflicts={stored.conflicts} onSelect={change} />
            <div class="columns">
                <Section title="Settings"><Form text={draft.text} isNew={!job} onChange={change} /></Section>
                <div class={check.isCurrent ? "" : "stale"}>
                    <Section title="YAML">
                        <textarea name="yaml" aria-label="Job file" rows={Math.min(24, draft.text.split("\n").length + 2)} spellcheck={false}
                            autocapitalize="off" value={draft.text} onInput={({ target }) => change(target.value)} />
                    </Section>
                    <Explanation check={check} />
                    <Section title="Changes">
                        {draft.version !== stored.version && !signing.isBusy && (
                            <p class="note warn">
                                The job has been changed since you started editing.{" "}
                                <button onClick={() => change(draft.text, stored.version)}>Compare with latest</button>
                            </p>
                        )}
                        {answer?.diff && <Diff text={answer.diff} />}
                        {answer?.is_fine && !answer.diff && <p class="quiet">{hasConflicts ? "Saving keeps this version and resolves the conflict." : "No changes."}</p>}
                    </Section>
                </div>
            </div>
            <div class="save">
                <Outcome of={signing} />
                <div class="tools">
                    {session.canSign && <button class="primary" onClick={save} disabled={!canSave}>Save</button>}
                    {drafts.has(job) && <button onClick={() => change(stored.text, stored.version)}>Discard changes</button>}
                    {answer && !answer.is_fine ? <span class="state bad lines">{withoutFileName(answer.said).split("\n")[0]}</span>
                        : session.canSign && <span class="quiet wide">signs with the operator key “{session.operator}”</span>}
                </div>
            </div>
        </>
    );
}

export function Edit({ route }) {
    const job = shortJob(route.subject), session = useOperator();
    const load = async (signal) => (job ? ask("/person/job", { job }, { signal }) : newJob(session.default_user || "nobody"));
    const asked = useLoad(session?.isServed && `edit ${job}`, load, { on: (kind, data) => kind === "job" && data.name === job, everyMs: 60000 });
    return (
        <>
            <h1>{job ? <>Edit <a href={linkTo("jobs", job)}>{job}</a></> : "New job"}</h1>
            {!session?.canSign && <ReadOnly session={session} command={job ? `katydid edit ${job}` : "katydid add"} />}
            {(!session || session.isServed) && <LoadState of={asked} />}
            {asked.answer && <Editor job={job} stored={asked.answer} session={session} />}
        </>
    );
}
