// log_lines.js - turns the output of a run into numbered lines of styled text. Output is untrusted and unbounded, so
// only its end is kept, and of all terminal escape sequences only colours and emphasis (ECMA-48 SGR) have an effect.
import { bytesOf } from "./api.js";

const CHAR_COUNT_MAX = 4000000, LINE_COUNT_MAX = 200000, LINE_LENGTH_MAX = 20000;
// Matches a carriage return or an escape sequence (colours, cursor movement, titles, links), even an incomplete one at the end.
const ESCAPES = /(\r|\x1b(?:\[[0-?]{0,64}[ -/]{0,8}(?:[@-~]|$)|\][^\x07\x1b\n]{0,2048}(?:\x07|\x1b\\|$)|[ -/]{0,8}(?:[0-~]|$)))/;
const CONTROL_CHARS = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;
const EMPHASIS = { 1: { weight: "bold" }, 2: { weight: "faint" }, 22: { weight: "" }, 3: { slant: "italic" }, 23: { slant: "" },
    4: { line: "underline" }, 24: { line: "" }, 39: { fg: "" }, 49: { bg: "" } };

const pictureOf = (char) => (char < " " ? String.fromCharCode(0x2400 + char.charCodeAt(0)) : "\ufffd");

// Reduces a colour to the nearest of the eight basic ones, which the style sheet keeps readable in both themes.
function basicOf(channels) {
    const middle = (Math.min(...channels) + Math.max(...channels)) / 2;
    return channels.reduce((bits, value, i) => bits | ((value > middle) << i), 0);
}

// Consumes the arguments of code 38 or 48, "2;R;G;B" or "5;INDEX", and returns a basic colour.
function consumeColour(codes) {
    if (codes.shift() === 2) return basicOf(codes.splice(0, 3));
    const index = codes.shift() ?? 0;
    return index < 16 ? index % 8 : index < 232 ? basicOf([36, 6, 1].map((step) => Math.floor((index - 16) / step) % 6)) : 0;
}

// Returns the style after an escape sequence. The values of a style are CSS classes.
function restyled(style, sequence) {
    const codes = /^\x1b\[([\d;]*)m$/.exec(sequence)?.[1].split(";").map(Number) ?? [];
    while (codes.length) {
        const code = codes.shift(), layer = { 3: "fg", 9: "fg", 4: "bg", 10: "bg" }[Math.floor(code / 10)];
        if (layer && code % 10 < 9) style = { ...style, [layer]: layer + (code % 10 === 8 ? consumeColour(codes) : code % 10) };
        else style = code ? { ...style, ...EMPHASIS[code] } : {};
    }
    return style;
}

// Returns the line's `spans`, [{ text, classes }], their joined `text`, and the style at its end. Text after a carriage
// return replaces the line, as progress bars intend.
export function parse({ raw, style }) {
    let spans = [], startsOver = false;
    raw.split(ESCAPES).forEach((piece, i) => {
        if (piece === "\r") startsOver = true;
        else if (i % 2) style = restyled(style, piece);
        else if (piece) {
            if (startsOver) [spans, startsOver] = [[], false];
            spans.push({ text: piece.replace(CONTROL_CHARS, pictureOf), classes: Object.values(style).join(" ").trim() });
        }
    });
    return { spans, style, text: spans.map(({ text }) => text).join("") };
}

export class LogLines {
    lines = []; // { number, from, raw, text, style }: `from` names the stream, and `style` is that at the start
    byteCount = 0;
    isTruncated = false;
    #charCount = 0;
    #number = 1;
    #open; // the last line, if it has not ended yet
    #decoders = {}; // by stream, because a UTF-8 character may span two events
    #styles = {};

    // Adds a `log` object of the API.
    add({ stream: from, gap, data_base64 }) {
        const bytes = bytesOf(data_base64), text = (this.#decoders[from] ??= new TextDecoder()).decode(bytes, { stream: true });
        this.byteCount += from === "note" ? 0 : bytes.length;
        this.#append(from, gap ? `[${text}]\n` : text);
    }

    end() {
        for (const [from, decoder] of Object.entries(this.#decoders)) this.#append(from, decoder.decode());
    }

    #append(from, text) {
        const pieces = text.split("\n");
        pieces.forEach((piece, i) => {
            const ends = i < pieces.length - 1;
            if (piece || ends) this.#extend(from, piece);
            if (ends) [this.#open, this.#number] = [null, this.#number + 1];
        });
        while (this.#charCount > CHAR_COUNT_MAX || this.lines.length > LINE_COUNT_MAX) {
            for (const { raw } of this.lines.splice(0, Math.ceil(this.lines.length / 8))) this.#charCount -= raw.length;
            this.isTruncated = true;
        }
    }

    #extend(from, piece) {
        if (this.#open?.from !== from || this.#open.raw.length > LINE_LENGTH_MAX)
            this.lines.push((this.#open = { number: this.#number, from, raw: "", style: this.#styles[from] ?? {} }));
        this.#open.raw += piece;
        this.#charCount += piece.length;
        ({ text: this.#open.text, style: this.#styles[from] } = parse(this.#open));
    }
}
