// log.jsx - live output of a run. Output is untrusted and unbounded, so only its tail is kept, and shown as plain text.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { bytesOf, stream } from "./api.js";
import { Section, Sentence } from "./components.jsx";
import { size, some } from "./format.js";

const CHAR_COUNT_MAX = 200000, PIECE_COUNT_MAX = 2000;
const SHOW_GAP_MS = 60, RETRY_MS = 3000;
// Matches terminal escape sequences (colours, cursor movement, titles, links), including an incomplete one at the end.
const ESCAPES = /\x1b(?:\[[0-?]{0,64}[ -/]{0,8}(?:[@-~]|$)|\][^\x07\x1b\n]{0,2048}(?:\x07|\x1b\\|$)|[ -/]{0,8}(?:[0-~]|$))/g;
const CONTROL_CHARS = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

// Returns the final text of a line that was overwritten using carriage returns, as progress bars do.
const lastOf = (line) => line.split("\r").findLast(Boolean) ?? "";
const pictureOf = (char) => (char < " " ? String.fromCharCode(0x2400 + char.charCodeAt(0)) : "\ufffd");
const plain = (text) => text.replace(ESCAPES, "").split("\n").map(lastOf).join("\n").replace(CONTROL_CHARS, pictureOf);

class Tail {
    pieces = []; // { from, text } chunks; adjacent chunks come from different streams
    charCount = 0;
    byteCount = 0;
    isTruncated = false;
    #decoders = {}; // one decoder per stream, because a UTF-8 character may span two events

    add({ stream: from, gap, data_base64 }) {
        const bytes = bytesOf(data_base64), text = (this.#decoders[from] ??= new TextDecoder()).decode(bytes, { stream: true });
        this.byteCount += from === "note" ? 0 : bytes.length;
        this.#append(from, gap ? `\n[${text}]\n` : text);
    }

    end() {
        for (const [from, decoder] of Object.entries(this.#decoders)) this.#append(from, decoder.decode());
    }

    #append(from, text) {
        if (!text) return;
        if (this.pieces.at(-1)?.from === from) this.pieces.at(-1).text += text;
        else this.pieces.push({ from, text });
        this.charCount += text.length;
        while (this.charCount > CHAR_COUNT_MAX || this.pieces.length > PIECE_COUNT_MAX) {
            const [first] = this.pieces, over = this.pieces.length > PIECE_COUNT_MAX ? Infinity : this.charCount - 0.75 * CHAR_COUNT_MAX;
            this.charCount -= Math.min(over, first.text.length);
            first.text = first.text.slice(over);
            if (!first.text) this.pieces.shift();
            this.isTruncated = true;
        }
    }
}

// Streams a run's log and returns { tail, end, error }. Starts over if the stream breaks or ends before the run does.
function useLog(run, outcome) {
    const [state, setState] = useState({}), isOver = useRef();
    isOver.current = outcome !== "running";
    useLayoutEffect(() => {
        const control = new AbortController();
        let timer;
        async function read() {
            const now = { tail: new Tail() }, wasOver = isOver.current;
            const show = () => [(timer = 0), setState({ ...now })];
            const onEvent = (name, data) => {
                if (name === "log") now.tail.add(data);
                if (name === "end") now.end = data;
                timer ||= setTimeout(show, SHOW_GAP_MS);
            };
            timer = 0;
            await stream("/v1/logs/events", { run, fields: "stream,gap,data_base64" }, { signal: control.signal, onEvent }).catch((error) => (now.error = error));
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

// Shows a run's log and scrolls to new output, unless the user has scrolled up.
export function Log({ run, outcome, title, sizeBytes }) {
    const { tail, end, error } = useLog(run, outcome), own = useRef(), isAtEnd = useRef(true);
    const note = error?.message || end?.text || (end && !tail.pieces.length && "No output.");
    const onScroll = ({ target }) => (isAtEnd.current = target.scrollHeight - target.scrollTop - target.clientHeight < 20);
    useLayoutEffect(() => void (own.current && isAtEnd.current && (own.current.scrollTop = own.current.scrollHeight)));
    return (
        <Section title={title} aside={[tail?.byteCount && size(tail.byteCount), !end && outcome === "running" && "live"].filter(Boolean).join(", ")}>
            {tail?.isTruncated && <p class="quiet">Only the end is shown; <code>katydid logs {run.slice(0, 8)}</code> prints the full log.</p>}
            {tail?.pieces.length > 0 && (
                <pre class="log" ref={own} tabIndex={0} onScroll={onScroll}>
                    {tail.pieces.map(({ from, text }) => <span class={from === "note" ? "remark" : from}>{plain(text)}</span>)}
                </pre>
            )}
            {note && <p class="quiet"><Sentence text={note} /></p>}
            {!tail && (outcome === "running" ? <p class="quiet">No output yet.</p> : <p class="quiet waiting">loading…</p>)}
            {end?.unreachable.length > 0 && tail.byteCount < sizeBytes && <p class="quiet">There may be more on {some(end.unreachable)}.</p>}
        </Section>
    );
}
