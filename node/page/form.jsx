// form.jsx - a form for the common keys of a job. It edits the text of the job file (job_document.js), and leaves
// validation to `katydid check`.
import { useId, useMemo, useState } from "preact/hooks";
import { itemsOf } from "./api.js";
import { kinds, useModule, useQuery } from "./live.js";
import { LoadState, Sentence } from "./components.jsx";

// `hint` is the placeholder of a field, and `initial` its text when it is added.
const TRIGGERS = [
    { key: "every", short: "period", label: "Every", initial: "1h", hint: "like 90s, 5m or 1d" },
    { key: "daily", label: "Daily at", initial: "02:30", hint: "HH:MM" },
    { key: "weekly", label: "Weekly", initial: "sun 02:30", hint: "like mon-fri 07:00" },
    { key: "cron", label: "Cron", initial: "0 * * * *", hint: "minute hour day month weekday" },
    { key: "at", type: "words", label: "Once at", hint: "like 2027-03-28T01:30" },
    { key: "after", short: "jobs", type: "words", label: "After jobs", hint: "names, separated by commas" },
    { key: "event", short: "name", label: "Event", hint: "like deploy or usb/*" },
    { key: "file", short: "path", label: "File change", hint: "a file or directory" },
    { key: "stream", short: "command", label: "Stream", hint: "a command; each line starts a run" },
    { key: "restart", label: "Restart", initial: "always", hint: "always" },
    { key: "ensure", label: "Once per version", initial: "true", hint: "true" },
];
const COMMANDS = [
    { key: "shell", type: "code", label: "Shell", hint: "commands for /bin/sh" },
    { key: "run", type: "lines", label: "Program", hint: "the program, then one argument per line" },
    { key: "script", type: "code", label: "Script", hint: "a script that starts with #!" },
];
const ARGUMENTS = { key: "args", type: "lines", label: "Script arguments", hint: "one per line" };
const NOTE = { key: "note", label: "Description" };
const ZONE = { key: "zone", label: "Time zone", hint: "UTC" };
const ENVIRONMENT = [
    { key: "user", label: "User", hint: "the default user" },
    { key: "directory", label: "Directory", hint: "the user's home" },
    { key: "env", type: "variables", label: "Variables", hint: "K=V on each line" },
    { key: "secrets", type: "words", label: "Secrets", hint: "none" },
];
const PLACEMENT = [
    { key: "node", label: "Node", hint: "any" },
    { key: "where", type: "labels", label: "Labels (K=V)", hint: "any" },
    { key: "workers", label: "Also on workers", hint: "if pinned to one" },
    { key: "spread", label: "Spread", hint: "one" },
    { key: "rolling", short: "batch", label: "Rolling batch size", hint: "no rollout" },
];
const LIMITS = [
    { key: "time_limit", label: "Timeout", hint: "24h" },
    { key: "retry", short: "times", label: "Retries", hint: "0" },
    { key: "busy", label: "If still running", hint: "default" },
    { key: "priority", label: "Priority", hint: "50" },
];
const FIELDS = [NOTE, ZONE, ARGUMENTS, ...TRIGGERS, ...COMMANDS, ...ENVIRONMENT, ...PLACEMENT, ...LIMITS];
const SUGGESTIONS = { workers: ["yes", "no"], spread: ["one", "all", "2", "shards 4"], busy: ["skip", "queue", "replace", "allow"], zone: Intl.supportedValuesOf?.("timeZone") };

// While an input has the focus it shows what was typed, because the YAML drops a trailing comma or space.
function Input({ field, value, suggestions, onChange, readOnly }) {
    const [typed, setTyped] = useState(), id = useId(), text = typed ?? value ?? "";
    const shared = {
        name: field.key, "aria-label": field.label, value: text, readOnly, disabled: value === undefined,
        placeholder: value === undefined ? "edit this in the YAML" : field.hint,
        spellcheck: false, autocapitalize: "off", autocomplete: "off",
        onInput: ({ target }) => [setTyped(target.value), onChange(target.value)],
        onBlur: () => setTyped(),
    };
    if (["code", "lines", "variables"].includes(field.type))
        return <textarea {...shared} rows={Math.min(16, text.split("\n").length + (field.type === "variables" ? 0 : 1))} />;
    return <><input {...shared} list={suggestions && id} />{suggestions && <datalist id={id}>{suggestions.map((one) => <option value={one} />)}</datalist>}</>;
}

// Renders one of several alternative keys: a menu that selects the key, and its value. textFor(to) is the value that
// another key starts with.
function Choice({ label, field, among, job, change, textFor, children }) {
    const select = ({ target }) => {
        const to = among.find(({ key }) => key === target.value);
        change((edited) => edited.replace(field, to, textFor(to)));
    };
    return (
        <div class="choice">
            <select aria-label={label} value={field.key} onChange={select} disabled={job.get(field) === undefined}>
                {among.filter((one) => one === field || !job.has(one)).map((one) => <option key={one.key} value={one.key}>{one.label}</option>)}
            </select>
            <Input key={field.key} field={field} value={job.get(field)} onChange={(text) => change((edited) => edited.set(field, text, true))} />
            {children}
        </div>
    );
}

function Triggers({ job, change }) {
    const unused = TRIGGERS.find((field) => !job.has(field)), initialOf = (field) => field.initial ?? "";
    return (
        <>
            {job.keysBeyond([]).flatMap((key) => TRIGGERS.filter((field) => field.key === key)).map((field) => (
                <Choice label="Kind of trigger" field={field} among={TRIGGERS} job={job} change={change} textFor={initialOf}>
                    <button aria-label={`Remove the trigger ${field.label}`} onClick={() => change((edited) => edited.remove(field))}>✕</button>
                </Choice>
            ))}
            <div class="add">
                <button disabled={!unused} onClick={() => change((edited) => edited.set(unused, initialOf(unused), true))}>Add trigger</button>
            </div>
        </>
    );
}

const quoted = (word) => (/^[\w./:,+@%-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

// Several lines of code cannot become a program's argument here, because that field has one argument per line.
const alternativesOf = (command, text = "") => COMMANDS.filter((one) => one === command || one.key !== "run" || !text.trim().includes("\n"));

// Carries the text of a command over to another kind of command.
function converted(text, from, to) {
    const code = from.key === "run" && text ? text.split("\n").map(quoted).join(" ") : text;
    if (to.key === "script") return code.startsWith("#!") ? code : `#!/bin/sh\n${code}`;
    const body = code.replace(/^#!\/bin\/sh\n/, "");
    if (to.key === "shell") return body;
    return /^[\w./:,+@% -]*$/.test(body) ? body.replace(/ +/g, "\n") : `/bin/sh\n-c\n${body.trim()}`;
}

function Fields({ job, change, isNew }) {
    const members = itemsOf(useQuery("/v1/members", { fields: "name" }, { on: kinds("member"), everyMs: 60000 }).answer, "member");
    const suggestions = { ...SUGGESTIONS, node: members.map(({ name }) => name) };
    const command = COMMANDS.find((field) => job.has(field)) ?? COMMANDS[0], others = job.keysBeyond(FIELDS);
    const labelled = (field) => (
        <label key={field.key}>
            <span>{field.label}</span>
            <Input field={field} value={job.get(field)} suggestions={suggestions[field.key]} onChange={(text) => change((edited) => edited.set(field, text))} />
        </label>
    );
    return (
        <div class="form">
            <fieldset>
                <label>
                    <span>Name</span>
                    <Input field={{ key: "name", label: "Name" }} value={job.name} readOnly={!isNew} onChange={(text) => change((edited) => edited.rename(text))} />
                </label>
                {labelled(NOTE)}
            </fieldset>
            <fieldset>
                <legend>Command</legend>
                <Choice label="Kind of command" field={command} among={alternativesOf(command, job.get(command))} job={job} change={change} textFor={(to) => converted(job.get(command), command, to)} />
                {ENVIRONMENT.map(labelled)}
                {(command.key === "script" || job.has(ARGUMENTS)) && labelled(ARGUMENTS)}
            </fieldset>
            <fieldset><legend>When</legend><Triggers job={job} change={change} />{labelled(ZONE)}</fieldset>
            <fieldset><legend>Where</legend>{PLACEMENT.map(labelled)}</fieldset>
            <fieldset><legend>Limits</legend>{LIMITS.map(labelled)}</fieldset>
            <p class="quiet other-keys">
                {others.length > 0 && <Sentence text={`Also set in the YAML: ${others.map((key) => `\`${key}\``).join(" ")}. `} />}
                <code>katydid help add --all</code> lists all settings.
            </p>
        </div>
    );
}

// Shows the job in `text`, and calls onChange with the new text after each edit.
export function Form({ text, isNew, onChange }) {
    const library = useModule(() => import("./job_document.js")), JobDocument = library.answer?.JobDocument;
    const job = useMemo(() => JobDocument && new JobDocument(text), [JobDocument, text]);
    const change = (edit) => {
        const edited = new JobDocument(text);
        edit(edited);
        onChange(edited.toString());
    };
    if (!job) return <LoadState of={library} />;
    if (job.problem) return <p class="note warn"><Sentence text={job.problem} /> The form returns when that is fixed.</p>;
    return <Fields job={job} change={change} isNew={isNew} />;
}
