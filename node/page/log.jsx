// log.jsx - live output of a run, with colours, search and download.
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { blobOf, request, stream } from "./api.js";
import { Search, Section, Sentence } from "./components.jsx";
import { LogLines, parse } from "./log_lines.js";
import { count, number, size, some } from "./format.js";

const SHOWN_CHAR_COUNT_MAX = 200000, SHOWN_LINE_COUNT_MAX = 2000, CONTEXT_LINE_COUNT = 2, MARK_COUNT_MAX = 50;
const SHOW_GAP_MS = 100, RETRY_MS = 3000, DOWNLOAD_MS = 60000;

// Streams a run's log and returns { tail, end, error }. Starts over if the stream breaks or ends before the run does.
function useLog(job, run, outcome) {
    const [state, setState] = useState({}), isOver = useRef();
    isOver.current = outcome !== "running";
    useLayoutEffect(() => {
        const control = new AbortController();
        let timer;
        async function read() {
            const now = { tail: new LogLines() }, wasOver = isOver.current;
            const show = () => [(timer = 0), setState({ ...now })];
            const onEvent = (name, data) => {
                if (name === "log") now.tail.add(data);
                if (name === "end") now.end = data;
                timer ||= setTimeout(show, SHOW_GAP_MS);
            };
            timer = 0;
            await stream("/v1/logs/events", { job, run, fields: "stream,gap,data_base64" }, { signal: control.signal, onEvent }).catch((error) => (now.error = error));
            clearTimeout(timer);
            if (control.signal.aborted) return;
            now.tail.end();
            if (now.end || now.error?.status) show();
            const again = () => (now.end && isOver.current ? undefined : read());
            if (!wasOver || !(now.end || now.error?.status)) timer = setTimeout(again, RETRY_MS);
        }
        read();
        return () => [control.abort(), clearTimeout(timer)];
    }, []);
    return state;
}

// Returns { shown, matchCount, isCut }: the last lines that fit, of all lines or of those around a match of `pattern`.
function select(lines, pattern) {
    const hits = pattern && lines.map(({ text }) => text.search(pattern) >= 0);
    const wanted = hits ? lines.filter((_, i) => hits.slice(Math.max(0, i - CONTEXT_LINE_COUNT), i + CONTEXT_LINE_COUNT + 1).includes(true)) : lines;
    let first = wanted.length;
    for (let charCount = 0; first > 0 && charCount < SHOWN_CHAR_COUNT_MAX && wanted.length - first < SHOWN_LINE_COUNT_MAX; ) charCount += wanted[--first].raw.length;
    return { shown: wanted.slice(first), matchCount: hits?.filter(Boolean).length, isCut: first > 0 };
}

// Renders the spans of a line and marks the matches, which may extend over several spans.
function contentOf(line, pattern) {
    const bounds = pattern ? [...line.text.matchAll(pattern)].slice(0, MARK_COUNT_MAX).flatMap((match) => [match.index, match.index + match[0].length]) : [];
    let offset = 0;
    return parse(line).spans.map(({ text, classes }) => {
        const cuts = [0, ...bounds.map((bound) => Math.max(0, bound - offset))];
        const pieces = cuts.map((cut, i) => text.slice(cut, cuts[i + 1])).map((piece, i) => (piece && i % 2 ? <mark>{piece}</mark> : piece)).filter(Boolean);
        offset += text.length;
        return classes ? <span class={classes}>{pieces}</span> : pieces;
    });
}

// Renders the lines, with one block for each sequence from the same stream.
function blocksOf(lines, pattern) {
    const blocks = [];
    lines.forEach((line, i) => {
        if (blocks.at(-1)?.from !== line.from) blocks.push({ from: line.from, rows: [] });
        blocks.at(-1).rows.push(<div data-line={line.number} class={line.number > lines[i - 1]?.number + 1 ? "after-gap" : undefined}>{contentOf(line, pattern)}</div>);
    });
    return blocks.map(({ from, rows }) => <div class={from === "note" ? "remark" : from}>{rows}</div>);
}

// Saves a response as the file `name`, byte for byte. A plain link would not do, because it cannot send the token.
export function Download({ path, parameters, name }) {
    const [state, setState] = useState({});
    async function save() {
        setState({ isBusy: true });
        const href = URL.createObjectURL(await blobOf(await request(path, parameters)));
        Object.assign(document.createElement("a"), { href, download: name.replace("/", "-") }).click();
        setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
        setState({});
    }
    return (
        <>
            <button disabled={state.isBusy} onClick={() => save().catch((error) => setState({ error }))}>Download</button>
            {state.error && <span class="state bad lines" role="alert">The download failed: {state.error.message}</span>}
        </>
    );
}

// Shows a run's log and scrolls to new output, unless the user has scrolled up. `name` is that of the downloaded file.
export function Log({ job, run, name, outcome, title, sizeBytes }) {
    const log = useLog(job, run, outcome), { tail, end, error } = log, own = useRef(), isAtEnd = useRef(true), [search, setSearch] = useState("");
    const { shown, blocks, matchCount, isCut } = useMemo(() => {
        const pattern = search ? new RegExp(search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "gi") : undefined, selected = select(tail?.lines ?? [], pattern);
        return { ...selected, blocks: blocksOf(selected.shown, pattern) };
    }, [log, search]);
    const note = error?.message || end?.text || (end && !tail.lines.length && "No output.");
    const onScroll = ({ target }) => (isAtEnd.current = target.scrollHeight - target.scrollTop - target.clientHeight < 20);
    useLayoutEffect(() => void (own.current && isAtEnd.current && (own.current.scrollTop = own.current.scrollHeight)), [blocks]);
    return (
        <Section title={title} aside={[tail?.byteCount && size(tail.byteCount), !end && outcome === "running" && "live"].filter(Boolean).join(", ")}>
            {tail?.lines.length > 0 && (
                <div class="tools log-tools">
                    <Search label="Search the log" value={search} onChange={setSearch} />
                    <Download path="/v1/logs/text" parameters={{ job, run }} name={`${name}.log`} />
                    {search && <output class="quiet">{count(matchCount, "line matches", "lines match")}{tail.isTruncated && ` from line ${number(tail.lines[0].number)} on`}</output>}
                </div>
            )}
            {isCut && <p class="quiet">{search ? "Only the last matches are shown." : "Only the end is shown; search or download the log for the rest."}</p>}
            {shown.length > 0 && <pre class="log" ref={own} tabIndex={0} onScroll={onScroll} style={{ "--digits": `${String(shown.at(-1).number).length}ch` }}>{blocks}</pre>}
            {note && <p class="quiet"><Sentence text={note} /></p>}
            {!tail && (outcome === "running" ? <p class="quiet">No output yet.</p> : <p class="quiet waiting">loading…</p>)}
            {end?.unreachable.length > 0 && tail.byteCount < sizeBytes && <p class="quiet">There may be more on {some(end.unreachable)}.</p>}
        </Section>
    );
}
