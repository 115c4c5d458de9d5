// edit.jsx - a job as text, with what `check` says of it and what signing would change. #/edit/JOB; #/edit: a new one.
//
// What is signed is the text whose difference is on the screen, and only over the version that was read.
import { useEffect, useState } from "preact/hooks";
import { ask } from "./api.js";
import { useLoad } from "./live.js";
import { Caveat, Lines, Section } from "./parts.jsx";
import { Outcome, ReadOnly, usePerson, useSigning } from "./person.jsx";
import { linkTo } from "./route.js";
import { shortJob } from "./words.js";

const TYPING_MS = 300;
const NEW = { version: "", conflicts: [], text: "katydid: 1\njobs:\n  hello:\n    every: 1h\n    user: nobody\n    shell: date\n" };

// What was typed and not signed, by job: it outlasts a look at another view.
const drafts = new Map();
addEventListener("beforeunload", (event) => drafts.size && event.preventDefault());

// { answer, error } for just this text; nothing while it is being checked.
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

const toneOfLine = (line) => ({ "+": "good", "-": "bad" })[line.trimStart()[0]];

const Conflicts = ({ conflicts, onTake }) => conflicts.map(({ text, by }) => (
    <Section title="The other version" aside={`by ${by}; it does not run`}>
        <Lines text={text} />
        <button onClick={() => onTake(text)}>Go on from this one</button>
    </Section>
));

function Editor({ job, stored, person, onSigned, signing }) {
    const [draft, setDraft] = useState(drafts.get(job) ?? { text: stored.text, version: stored.version });
    const check = useCheck(draft), { answer } = check, settles = stored.conflicts.length > 0;
    const change = (text, version = draft.version) => {
        setDraft({ text, version });
        if (text === stored.text) drafts.delete(job);
        else drafts.set(job, { text, version });
    };
    const sign = async () => (await signing.sign("apply", draft, "Signed.")) && (drafts.delete(job), onSigned());
    return (
        <div class="columns">
            <div>
                <Section title="Job file">
                    <textarea aria-label="Job file" rows={Math.max(12, draft.text.split("\n").length + 4)} spellcheck={false}
                        autocapitalize="off" value={draft.text} onInput={({ target }) => change(target.value)} />
                </Section>
                <Conflicts conflicts={stored.conflicts} onTake={change} />
            </div>
            <div class={check.isCurrent ? "" : "stale"}>
                <Section title="What it means">
                    {answer?.said && <p class={`note lines ${answer.is_fine ? "warn" : "bad"}`} role="alert">{answer.said.replace(/^(?:katydid: )?stdin:(\d+):\d+:/gm, "line $1:")}</p>}
                    {answer?.explanation && <Lines class="explanation" text={answer.explanation} />}
                    <Caveat of={check} />
                </Section>
                <Section title="What signing changes">
                    {draft.version !== stored.version && (
                        <p class="note warn">
                            Somebody has changed the job since you began.{" "}
                            <button onClick={() => change(draft.text, stored.version)}>Compare with theirs</button>
                        </p>
                    )}
                    {answer?.diff && <Lines class="difference" text={answer.diff} toneOf={toneOfLine} />}
                    {answer?.is_fine && !answer.diff && <p class="quiet">{settles ? "This version stays, and the conflict is settled." : "Nothing."}</p>}
                    <div class="tools">
                        {person.canSign && (
                            <button class="primary" onClick={sign} disabled={!(check.isCurrent && answer?.is_fine && (answer.diff || settles))}>
                                Sign as {person.operator}
                            </button>
                        )}
                        {drafts.has(job) && <button onClick={() => change(stored.text, stored.version)}>Discard changes</button>}
                    </div>
                    <Outcome of={signing} />
                </Section>
            </div>
        </div>
    );
}

export function Edit({ route }) {
    const job = shortJob(route.subject), person = usePerson();
    const [round, setRound] = useState(0), signing = useSigning();
    const load = async (signal) => (job ? ask("/person/job", { job }, { signal }) : NEW);
    const asked = useLoad(person?.isServed && `${job} ${round}`, load, { on: (kind, data) => kind === "job" && data.name === job, everyMs: 60000 });
    return (
        <>
            <h1>{job ? <>Edit <a href={linkTo("jobs", job)}>{job}</a></> : "New job"}</h1>
            {!person?.canSign && <ReadOnly person={person} command={job ? `katydid edit ${job}` : "katydid add"} />}
            {(!person || person.isServed) && <Caveat of={asked} />}
            {asked.answer && <Editor key={round} job={job} stored={asked.answer} person={person} signing={signing} onSigned={() => setRound(round + 1)} />}
        </>
    );
}
