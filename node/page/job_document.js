// job_document.js - reads and changes single keys in the text of a job file, for the form. Loaded on demand.
//
// The text is the only state. A change parses it, replaces one node and prints it again, so other keys and comments
// survive. Every scalar is a string, as in katydid's own parser.
//
// A field is { key, short, type }. `short` is the nested key that a plain value stands for: `retry: 3` means
// `retry: {times: 3}`. `type` names an entry of TYPES, by default "text".
import { Scalar, isMap, isScalar, isSeq, parseDocument, visit } from "yaml";

const PRINTING = { lineWidth: 0, flowCollectionPadding: false, doubleQuotedMinMultiLineLength: Infinity };
const INVISIBLE = /[\x7f-\x9f\p{Cf}\p{Zl}\p{Zp}]/gu;
const escaped = (char) => `\\U${char.codePointAt(0).toString(16).padStart(8, "0")}`;

const isText = (value) => typeof value === "string";
const isLine = (value) => isText(value) && !/[\r\n]/.test(value);
const isWord = (value) => isText(value) && /^[^\s,]+$/.test(value);
const wordsOf = (text) => text.split(/[\s,]+/).filter(Boolean);
const linesOf = (text) => text.split("\n").filter(Boolean);

const list = (isItem, separator, split) => ({
    show: (value) => ([value].flat().every((item) => item && isItem(item)) ? [value].flat().join(separator) : undefined),
    parse: split,
});

const map = (isItem, separator, split) => ({
    show: (value) => (value.constructor === Object && Object.values(value).every((item) => item === "" || isItem(item))
        ? Object.entries(value).map((pair) => pair.join("=")).join(separator) : undefined),
    parse: (text) => new Map(split(text).map((pair) => /^([^=]*)=?(.*)$/s.exec(pair).slice(1))),
});

// Conversions between a YAML value and the text of an input. show() returns undefined if the input would lose something.
const TYPES = {
    text: { show: (value) => (isLine(value) ? value : undefined), parse: (text) => text.trim() },
    code: { show: (value) => (isText(value) && !value.includes("\r") ? value : undefined), parse: (text) => text },
    words: list(isWord, ", ", wordsOf),
    lines: list(isLine, "\n", linesOf),
    labels: map(isWord, ", ", wordsOf),
    variables: map(isLine, "\n", linesOf),
};

export class JobDocument {
    problem = ""; // why the form cannot edit this text; if set, nothing else may be used
    #document;
    #entry; // the pair of the job's name and its keys

    constructor(text) {
        this.#document = parseDocument(text, { schema: "failsafe", logLevel: "error" });
        const [error] = this.#document.errors, jobs = this.#document.get("jobs", true);
        this.#entry = isMap(jobs) && jobs.items.length === 1 && jobs.items[0];
        if (error) this.problem = `The YAML has an error in line ${error.linePos?.[0].line ?? 1}.`;
        else if (!isScalar(this.#entry.key) || !isMap(this.#entry.value)) this.problem = "The form needs exactly one job under `jobs`.";
        visit(this.#document, { Alias: () => void (this.problem ||= "Job files cannot have aliases; quote values that start with `*`.") });
    }

    get name() {
        return this.#entry.key.value;
    }

    // Returns the job's keys that none of `fields` shows, such as "nice" or "retry.delay".
    keysBeyond(fields) {
        return this.#entry.value.items.flatMap(({ key, value }) => {
            const field = fields.find((one) => one.key === String(key));
            if (!field) return String(key);
            return field.short && isMap(value) ? value.items.filter((pair) => String(pair.key) !== field.short).map((pair) => `${key}.${pair.key}`) : [];
        });
    }

    has({ key }) {
        return this.#entry.value.has(key);
    }

    // Returns the map that holds the field's value, and its key there.
    #placeOf({ key, short }) {
        const job = this.#entry.value, node = job.get(key, true);
        return short && isMap(node) ? [node, short] : [job, key];
    }

    // Returns the field's text, "" if it is not set, or undefined if only the YAML can express its value.
    get(field) {
        const [parent, key] = this.#placeOf(field), value = parent.get(key, true)?.toJSON();
        return value ? TYPES[field.type ?? "text"].show(value) : "";
    }

    // An empty text removes the key, unless `isRequired` is set.
    set(field, text, isRequired) {
        const [parent, key] = this.#placeOf(field), old = parent.get(key, true);
        if (!text.trim() && !isRequired) {
            parent.delete(key);
            if (!parent.items.length) this.remove(field);
            return;
        }
        const node = this.#document.createNode(TYPES[field.type ?? "text"].parse(text), { flow: true });
        // libyaml accepts fewer unquoted values inside brackets than YAML 1.2 does.
        const isInFlow = parent.flow || !isScalar(node);
        visit(node, {
            Scalar(_, scalar) {
                if (/^(~|null|)$/i.test(scalar.value) || (isInFlow && /[?:]/.test(scalar.value))) scalar.type = Scalar.QUOTE_DOUBLE;
            },
        });
        if (isMap(old) || isSeq(old)) node.flow = old.flow;
        parent.set(key, Object.assign(node, { comment: old?.comment, commentBefore: old?.commentBefore }));
    }

    remove({ key }) {
        this.#entry.value.delete(key);
    }

    // Puts the field `to` in the place of `from`, with the given text.
    replace(from, to, text) {
        const pair = this.#entry.value.items.find(({ key }) => String(key) === from.key);
        if (pair) [pair.key.value, pair.value] = [to.key, null];
        this.set(to, text, true);
    }

    rename(name) {
        Object.assign(this.#entry.key, { value: name.trim(), type: name.trim() ? Scalar.PLAIN : Scalar.QUOTE_DOUBLE });
    }

    // Invisible characters are written as escapes, so that the text shows everything that will be signed.
    toString() {
        visit(this.#document, { Scalar: (_, scalar) => void (String(scalar.value).match(INVISIBLE) && (scalar.type = Scalar.QUOTE_DOUBLE)) });
        return this.#document.toString(PRINTING).replace(INVISIBLE, escaped);
    }
}
