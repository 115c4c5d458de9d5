// components.jsx - small components shared by all views. Text from the fleet is always rendered as text, never as markup.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { nowMs, useNow } from "./live.js";
import { linkTo } from "./route.js";
import { SIGNS, number, relative, time, toneOf, transientPrefixOf } from "./format.js";

// Shows an outcome or state as a coloured symbol and word.
export const State = ({ word, tone = toneOf(word) }) => (
    <span class={`state ${tone}`}><i aria-hidden="true">{SIGNS[tone]}</i>{word}</span>
);

// Links to a job or node. Only long names may wrap, because tables squeeze any column that can wrap.
const Name = ({ view, name }) => <a class={name.length <= 14 ? "tight" : undefined} href={linkTo(view, name)}>{name}</a>;
export const NodeLink = ({ name }) => (name ? <Name view="nodes" name={name} /> : null);

// The hidden jobs that carry the tasks of a batch link to that batch.
export function JobLink({ job }) {
    const prefix = transientPrefixOf(job);
    if (!prefix) return <Name view="jobs" name={job} />;
    return /(^|\/)exec$/.test(prefix) ? <a href={linkTo("jobs", job)}>{prefix}</a> : <a href={linkTo("batches", prefix)}>batch {prefix}</a>;
}

// Shows a relative time. With `isAhead`, a time up to 10 s in the past reads "now" while fresh data is on its way.
export function Relative({ atMs, isAhead }) {
    const now = useNow(), isNow = isAhead && atMs < now && atMs > now - 10000;
    return atMs ? <time title={time(atMs, now)}>{relative(isNow ? now : atMs, now)}</time> : null;
}

const INSTANTS = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g;
const localised = (text) => text.replace(INSTANTS, (instant) => time(Date.parse(instant), nowMs()));

// Renders a message from the node, showing text in `backticks` as code and other times in the browser's time zone.
export const Sentence = ({ text }) => text.split("`").map((piece, i) => (i % 2 ? <code>{piece}</code> : localised(piece)));

// Renders a message in which the first occurrence of `word`, if any, is a link.
export function Linked({ text, word, link }) {
    const pieces = text.split(/([ :;,`])/), at = word && link ? pieces.indexOf(word) : -1;
    if (at < 0) return <Sentence text={text} />;
    return <><Sentence text={pieces.slice(0, at).join("")} /><a href={link}>{word}</a><Sentence text={pieces.slice(at + 1).join("")} /></>;
}

// Renders preformatted text. Long lines wrap with a hanging indent, so that the indentation stays readable.
export const Lines = ({ text, toneOf: toneOfLine, ...rest }) => (
    <pre {...rest}>
        {text.trimEnd().split("\n").map((line) => (
            <div class={toneOfLine?.(line)} style={{ "--hang": `${/^ *[-+]? */.exec(line)[0].length + 2}ch` }}>{line || " "}</div>
        ))}
    </pre>
);

export const Diff = ({ text }) => <Lines class="difference" text={text} toneOf={(line) => ({ "+": "good", "-": "bad" })[line.trimStart()[0]]} />;

// Warns that some nodes did not reply. No total is shown, because the API truncates the list of names.
export const Unreachable = ({ names }) => names.length > 0 && (
    <p class="quiet"><State word="Incomplete:" tone="warn" /> no answer from {names.slice(0, 3).join(", ")}{names.length > 3 && " and more"}.</p>
);

const PARTIAL = 5; // exit status

// Shows the state of a useQuery request if it is still loading, has failed or returned a partial result.
export function LoadState({ of: { answer, error } }) {
    if (error && (error.status || !answer)) return <p class="note bad" role="alert"><Sentence text={error.message} /></p>;
    if (!answer) return <p class="quiet waiting">loading…</p>;
    const { unreachable = [], exit_status: status, text } = answer.end ?? {};
    if (status === PARTIAL && text && !unreachable.length) return <p class="quiet"><State word="Incomplete:" tone="warn" /> <Sentence text={text} /></p>;
    return <Unreachable names={unreachable} />;
}

export const Section = ({ title, aside, children, ...rest }) => (
    <section aria-label={title} {...rest}>
        <header><h2>{title}</h2>{aside && <span class="quiet">{aside}</span>}</header>
        {children}
    </section>
);

// Renders a table. Each column is [title, cell(row), CSS classes]; the class "wide" hides it on phones (see page.css).
// Rows beyond `limit` are drawn on request.
export function Table({ columns, rows, keyOf, limit = Infinity }) {
    const [showsAll, setShowsAll] = useState(false);
    return rows.length > 0 && (
        <>
            <table>
                <thead><tr>{columns.map(([title, , classes]) => <th scope="col" class={classes}>{title}</th>)}</tr></thead>
                <tbody>
                    {rows.slice(0, showsAll ? Infinity : limit).map((row) => (
                        <tr key={keyOf?.(row)}>{columns.map(([, cell, classes]) => <td class={classes}>{cell(row)}</td>)}</tr>
                    ))}
                </tbody>
            </table>
            {rows.length > limit && <div class="tools"><button onClick={() => setShowsAll(!showsAll)}>Show {showsAll ? "fewer" : `all ${number(rows.length)}`}</button></div>}
        </>
    );
}

// Renders [name, value] pairs as a definition list, omitting pairs without a value.
export const Facts = ({ facts }) => (
    <dl>{facts.filter(([, value]) => value).map(([name, value]) => <><dt>{name}</dt><dd>{value}</dd></>)}</dl>
);

// Returns a ref, and the current width in pixels of the element that it is attached to.
export function useWidth() {
    const ref = useRef(), [width, setWidth] = useState(0);
    useLayoutEffect(() => {
        const measure = () => ref.current && setWidth(ref.current.offsetWidth);
        const observer = new ResizeObserver(() => requestAnimationFrame(measure));
        observer.observe(ref.current);
        measure();
        return () => observer.disconnect();
    }, []);
    return [ref, width];
}

const KEY_HINT = matchMedia("(pointer: coarse)").matches ? "" : "  /";

// Renders a search box, which the / key focuses.
export const Search = ({ label, value, onChange }) => (
    <input type="search" aria-label={label} placeholder={`${label}${KEY_HINT}`} aria-keyshortcuts="/" maxLength={100} spellcheck={false}
        autocapitalize="off" value={value} onInput={({ target }) => onChange(target.value)} />
);
