// parts.jsx - the small things that all views are made of. Text from the fleet is only ever text, never markup.
import { useNow } from "./live.js";
import { linkTo } from "./route.js";
import { SIGNS, relative, time, toneOf } from "./words.js";

// An outcome or a state: sign, word and colour.
export const State = ({ word, tone = toneOf(word) }) => (
    <span class={`state ${tone}`}><i aria-hidden="true">{SIGNS[tone]}</i>{word}</span>
);

// A table squeezes whatever may be broken, so only long names may.
const Name = ({ view, name }) => <a class={name.length <= 14 ? "tight" : undefined} href={linkTo(view, name)}>{name}</a>;
export const JobLink = ({ job }) => <Name view="jobs" name={job} />;
export const NodeLink = ({ name }) => (name ? <Name view="nodes" name={name} /> : null);

// What `isAhead` is "now" for the moments until the next answer comes; after that it is overdue.
export function Relative({ atMs, isAhead }) {
    const now = useNow(), isNow = isAhead && atMs < now && atMs > now - 10000;
    return atMs ? <time title={time(atMs, now)}>{relative(isNow ? now : atMs, now)}</time> : null;
}

// A sentence of the node, which has commands in `backticks`.
export const Sentence = ({ text }) => text.split("`").map((piece, i) => (i % 2 ? <code>{piece}</code> : piece));

// A sentence in which the first occurrence of `word`, if it has one, is a link.
export function Linked({ text, word, link }) {
    const pieces = text.split(/([ :;,`])/), at = word && link ? pieces.indexOf(word) : -1;
    if (at < 0) return <Sentence text={text} />;
    return <><Sentence text={pieces.slice(0, at).join("")} /><a href={link}>{word}</a><Sentence text={pieces.slice(at + 1).join("")} /></>;
}

// Text whose indentation means something: a line that is too long goes on below its own beginning.
export const Lines = ({ text, toneOf: toneOfLine, ...rest }) => (
    <pre {...rest}>
        {text.trimEnd().split("\n").map((line) => (
            <div class={toneOfLine?.(line)} style={{ "--hang": `${/^ *[-+]? */.exec(line)[0].length + 2}ch` }}>{line || " "}</div>
        ))}
    </pre>
);

// A node names only so many, so they are not counted.
export const Silent = ({ names }) => names.length > 0 && (
    <p class="quiet"><State word="In part:" tone="warn" /> no answer from {names.slice(0, 3).join(", ")}{names.length > 3 && " and more"}.</p>
);

// What there is to say about how a question went (useAsk): not yet, not at all, or in part.
export function Caveat({ of: { answer, error } }) {
    if (error && (error.status || !answer)) return <p class="note bad" role="alert"><Sentence text={error.message} /></p>;
    if (!answer) return <p class="quiet waiting">asking…</p>;
    return <Silent names={answer.end?.unreachable ?? []} />;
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

const KEY_HINT = matchMedia("(pointer: coarse)").matches ? "" : "  /";

// The key / leads to it.
export const Search = ({ label, value, onChange }) => (
    <input type="search" aria-label={label} placeholder={`${label}${KEY_HINT}`} aria-keyshortcuts="/" maxLength={100} spellcheck={false}
        autocapitalize="off" value={value} onInput={({ target }) => onChange(target.value)} />
);
