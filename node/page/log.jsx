// log.jsx - what a run wrote and writes. It may be anything and of any length: only its end is kept, and only as text.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { bytesOf, stream } from "./api.js";
import { Section, Sentence } from "./parts.jsx";
import { size, some } from "./words.js";

const LETTER_COUNT_MAX = 200000, PIECE_COUNT_MAX = 2000;
const SHOW_GAP_MS = 60, RETRY_MS = 3000;
// What a terminal would obey: colours and moves, titles and links, and the like. The last may not have come whole yet.
const ESCAPES = /\x1b(?:\[[0-?]{0,64}[ -/]{0,8}(?:[@-~]|$)|\][^\x07\x1b\n]{0,2048}(?:\x07|\x1b\\|$)|[ -/]{0,8}(?:[0-~]|$))/g;
const UNSEEN = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

// Of a line that was written over, as by a bar of progress, the last.
const lastOf = (line) => line.split("\r").findLast(Boolean) ?? "";
const pictureOf = (letter) => (letter < " " ? String.fromCharCode(0x2400 + letter.charCodeAt(0)) : "\ufffd");
const plain = (text) => text.replace(ESCAPES, "").split("\n").map(lastOf).join("\n").replace(UNSEEN, pictureOf);

class Tail {
    pieces = []; // { from, text }; neighbours are of different streams
    letterCount = 0;
    byteCount = 0;
    isCut = false;
    #decoders = {}; // a letter may lie in two events

    add({ stream: from, data_base64 }) {
        const bytes = bytesOf(data_base64), text = (this.#decoders[from] ??= new TextDecoder()).decode(bytes, { stream: true });
        this.byteCount += from === "note" ? 0 : bytes.length;
        this.#append(from, text);
    }

    end() {
        for (const [from, decoder] of Object.entries(this.#decoders)) this.#append(from, decoder.decode());
    }

    #append(from, text) {
        if (!text) return;
        if (this.pieces.at(-1)?.from === from) this.pieces.at(-1).text += text;
        else this.pieces.push({ from, text });
        this.letterCount += text.length;
        while (this.letterCount > LETTER_COUNT_MAX || this.pieces.length > PIECE_COUNT_MAX) {
            const [first] = this.pieces, over = this.pieces.length > PIECE_COUNT_MAX ? Infinity : this.letterCount - 0.75 * LETTER_COUNT_MAX;
            this.letterCount -= Math.min(over, first.text.length);
            first.text = first.text.slice(over);
            if (!first.text) this.pieces.shift();
            this.isCut = true;
        }
    }
}

// { tail, end, error }. A stream that breaks is read again from its beginning; so is one that ended before its run did.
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
            await stream("/v1/logs/events", { run, fields: "stream,data_base64" }, { signal: control.signal, onEvent }).catch((error) => (now.error = error));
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

// It stays at its end, unless the reader has scrolled up.
export function Log({ run, outcome, title, sizeBytes }) {
    const { tail, end, error } = useLog(run, outcome), own = useRef(), isAtEnd = useRef(true);
    const note = error?.message || end?.text || (end && !tail.pieces.length && "It wrote nothing.");
    const onScroll = ({ target }) => (isAtEnd.current = target.scrollHeight - target.scrollTop - target.clientHeight < 20);
    useLayoutEffect(() => void (own.current && isAtEnd.current && (own.current.scrollTop = own.current.scrollHeight)));
    return (
        <Section title={title} aside={[tail?.byteCount && size(tail.byteCount), !end && outcome === "running" && "live"].filter(Boolean).join(", ")}>
            {tail?.isCut && <p class="quiet">Only its end is shown; <code>katydid logs {run.slice(0, 8)}</code> has all.</p>}
            {tail?.pieces.length > 0 && (
                <pre class="log" ref={own} tabIndex={0} onScroll={onScroll}>
                    {tail.pieces.map(({ from, text }) => <span class={from === "note" ? "remark" : from}>{plain(text)}</span>)}
                </pre>
            )}
            {note && <p class="quiet"><Sentence text={note} /></p>}
            {!tail && (outcome === "running" ? <p class="quiet">Nothing so far.</p> : <p class="quiet waiting">asking…</p>)}
            {end?.unreachable.length > 0 && tail.byteCount < sizeBytes && <p class="quiet">There may be more on {some(end.unreachable)}.</p>}
        </Section>
    );
}
