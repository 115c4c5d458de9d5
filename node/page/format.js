// format.js - formats times, sizes, counts and outcomes like the command line does. Times use the browser's time zone.

const UNITS = [["d", 86400000], ["h", 3600000], ["m", 60000], ["s", 1000]];
const DAY = new Intl.DateTimeFormat("en-GB", { weekday: "short", day: "numeric", month: "short" });
const two = (number) => String(number).padStart(2, "0");

export const number = (value) => value.toLocaleString("en-US");
export const count = (value, one, many = `${one}s`) => `${number(value)} ${value === 1 ? one : many}`;
// The API omits the default namespace; names in addresses may still include it.
export const shortJob = (job) => job.replace(/^main\//, "");
// Returns the batch name or "exec" for a transient job (proto/record/transient_job.h), and otherwise undefined.
export const transientPrefixOf = (job) => /^(.+)\.\w{8}\.tmp\d{6}$/.exec(job)?.[1];

// Formats a duration with at most `parts` units: "2h 5m", or "2h" if parts is 1.
export function duration(ms, parts = 2) {
    if (ms < 1000) return `${Math.round(ms)}ms`;
    const first = UNITS.findIndex(([, size]) => ms >= size);
    return UNITS.slice(first, first + parts)
        .map(([unit, size], i) => [Math.floor((i ? ms % UNITS[first + i - 1][1] : ms) / size), unit])
        .filter(([amount]) => amount)
        .map((pair) => pair.join(""))
        .join(" ");
}

export function relative(atMs, nowMs) {
    const apartMs = Math.abs(atMs - nowMs);
    if (apartMs < 1000) return "now";
    const [unit, size] = UNITS.find(([, one]) => apartMs >= 2 * one) ?? UNITS[3];
    const span = `${Math.round(apartMs / size)}${unit}`;
    return atMs > nowMs ? `in ${span}` : `${span} ago`;
}

export function clock(atMs, hasSeconds = true) {
    const date = new Date(atMs);
    return `${two(date.getHours())}:${two(date.getMinutes())}${hasSeconds ? `:${two(date.getSeconds())}` : ""}`;
}

export const isToday = (atMs, nowMs) => new Date(atMs).toDateString() === new Date(nowMs).toDateString();

// Formats a timestamp, omitting the date if it is today and the year if it is the current one.
export function time(atMs, nowMs) {
    const date = new Date(atMs), today = new Date(nowMs);
    if (Number.isNaN(date.getTime())) return "never";
    if (isToday(atMs, nowMs)) return clock(atMs);
    const year = date.getFullYear() === today.getFullYear() ? "" : ` ${date.getFullYear()}`;
    return `${DAY.format(date).replace(",", "")}${year} ${clock(atMs)}`;
}

export function size(bytes) {
    const power = Math.min(4, Math.floor(Math.log10(Math.max(bytes, 1)) / 3));
    const amount = bytes / 1000 ** power;
    return `${amount.toFixed(power && amount < 10 ? 1 : 0)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

// Orders names so that dev9 comes before dev10.
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

// Formats a list of names, truncated after `limit`: "a, b, c and 4 more".
export const some = (names, limit = 3) =>
    names.slice(0, limit).join(", ") + (names.length > limit ? ` and ${number(names.length - limit)} more` : "");

// Maps outcomes and states to tones. A tone is a CSS class and colour in page.css; SIGNS has a symbol for each tone.
const TONES = {
    good: ["ok", "alive"],
    bad: ["failed", "timeout", "lost", "denied", "dead"],
    warn: ["missed", "blocked", "overdue", "retrying", "suspect", "unconfirmed", "unknown"],
    busy: ["running"],
};
export const SIGNS = { good: "✓", bad: "✕", warn: "!", busy: "▸", quiet: "–" };
export const toneOf = (word) => Object.keys(TONES).find((tone) => TONES[tone].includes(word)) ?? "quiet";

export const isService = (job) => job.triggers.some(({ restart }) => restart);

export const outcomeOf = (run) => run.outcome ?? (run.started_ms ? "running" : "waiting");
// A row's `outcome` is that of one attempt. It is the outcome of the run only if no retry follows.
export const isFinal = (run) => Boolean(run.outcome) && !run.retrying;
export const canRetry = (run) => isFinal(run) && run.outcome !== "ok" && !(run.count > 1);
export const stateOf = (run) => (run.retrying && (run.outcome || !run.started_ms) ? "retrying" : outcomeOf(run));
const WORST_FIRST = ["bad", "warn", "busy", "quiet", "good"];
export const worstFirst = (a, b) => WORST_FIRST.indexOf(toneOf(stateOf(a))) - WORST_FIRST.indexOf(toneOf(stateOf(b)));
export const isFailure = (outcome) => ["bad", "warn"].includes(toneOf(outcome));
