// parts.jsx - the small things that all views are made of. Text from the fleet is only ever text, never markup.
import { useNow } from "./live.js";
import { linkTo } from "./route.js";
import { SIGNS, relative, shortJob, some, time, toneOf } from "./words.js";

// An outcome or a state: sign, word and colour.
export const State = ({ word, tone = toneOf(word) }) => (
    <span class={`state ${tone}`}><i aria-hidden="true">{SIGNS[tone]}</i>{word}</span>
);

export const JobLink = ({ job }) => <a href={linkTo("jobs", shortJob(job))}>{shortJob(job)}</a>;
export const NodeLink = ({ name }) => (name ? <a href={linkTo("nodes", name)}>{name}</a> : null);

export function Relative({ atMs }) {
    const now = useNow();
    return atMs ? <time title={time(atMs, now)}>{relative(atMs, now)}</time> : null;
}

// A sentence of the node, which has commands in `backticks`.
export const Sentence = ({ text }) => text.split("`").map((piece, i) => (i % 2 ? <code>{piece}</code> : piece));

// What there is to say about how a question went (useAsk): not yet, not at all, or in part.
export function Caveat({ of: { answer, error } }) {
    if (error && (error.status || !answer)) return <p class="note bad" role="alert"><Sentence text={error.message} /></p>;
    if (!answer) return <p class="quiet waiting">asking…</p>;
    const silent = answer.end?.unreachable ?? [];
    return silent.length ? <p class="quiet"><State word="In part:" tone="warn" /> no answer from {some(silent, 5)}.</p> : null;
}

export const Section = ({ title, aside, children, ...rest }) => (
    <section aria-label={title} {...rest}>
        <header><h2>{title}</h2>{aside && <span class="quiet">{aside}</span>}</header>
        {children}
    </section>
);

// columns: [title, cell(row), classes]. "wide" columns are left out on a phone; see page.css for the others.
export const Table = ({ columns, rows, keyOf }) => rows.length > 0 && (
    <table>
        <thead><tr>{columns.map(([title, , classes]) => <th scope="col" class={classes}>{title}</th>)}</tr></thead>
        <tbody>
            {rows.map((row) => (
                <tr key={keyOf?.(row)}>{columns.map(([, cell, classes]) => <td class={classes}>{cell(row)}</td>)}</tr>
            ))}
        </tbody>
    </table>
);

// facts: [name, value]; those without a value are left out.
export const Facts = ({ facts }) => (
    <dl>{facts.filter(([, value]) => value).map(([name, value]) => <><dt>{name}</dt><dd>{value}</dd></>)}</dl>
);

// The key / leads to it.
export const Search = ({ label, value, onChange }) => (
    <input type="search" aria-label={label} placeholder={`${label}  /`} aria-keyshortcuts="/" maxLength={100} spellcheck={false}
        autocapitalize="off" value={value} onInput={({ target }) => onChange(target.value)} />
);
