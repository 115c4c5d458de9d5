// history.js - the runs that the timeline has loaded: blocks of time, each a page of /v1/runs, and what to ask next.
//
// A block has all due times from its sinceMs to its untilMs. Blocks never overlap, and what lies between two is not
// loaded. One that may have changed is asked for again and replaced whole, so nothing is ever merged.
import { ask, partsOf, runsWithTasks } from "./api.js";
import { getGapMs, listen, nowMs } from "./live.js";
import { askRetries } from "./retries.js";
import { outcomeOf, toneOf } from "./words.js";

// What a run puts on the canvas. Of the first five the highest is seen where several meet.
export const QUIET = 1, GOOD = 2, BUSY = 4, WARN = 8, BAD = 16, DOUBLE = 32, LATE = 64;
export const TONE_BITS = 31;
export const ROW_COUNT_MAX = 250000;

const MARKS = { quiet: QUIET, good: GOOD, busy: BUSY, warn: WARN, bad: BAD };
const FIELDS = "job,run,due,last_due,count,attempt,node,outcome,reason,started,ended,jitter_ms,part_count,part,parts,duplicate_count,cause";
const PAGE_LIMIT = 200;
const YOUNG_MS = 30000; // so long after a due time records about it are still to be expected, also without an event
const AGAIN_MS = { told: 500, young: 3000, open: 20000, partial: 300000 };
const REST_FACTOR = 10; // what is asked again keeps the fleet busy for a tenth of the time at most
const RETRY_MS = 3000;
const LOOK_BACK_MS = 86400000, LOOK_BACK_ROW_COUNT = 1000; // for long runs that were due before the window

const didNotRun = (row) => !row.node || ["missed", "blocked", "skipped"].includes(row.outcome);

// Each run of a double is a row; its due time's row has only the one that counts.
async function askPage(question, signal) {
    const answer = await ask("/v1/runs", { ...question, limit: PAGE_LIMIT, fields: FIELDS }, { signal });
    const rows = runsWithTasks(answer).filter((row) => !row.part_count); // no command runs for a whole
    const doubled = rows.filter((row) => row.duplicate_count), known = new Set(doubled.map((row) => row.run));
    for (let until_ms = doubled[0]?.due_ms; until_ms; ) {
        const more = { ...question, since_ms: doubled.at(-1).due_ms, until_ms, duplicates: true, limit: PAGE_LIMIT, fields: FIELDS };
        const doubles = await ask("/v1/runs", more, { signal });
        for (const row of partsOf(doubles, "run")) if (!known.has(row.run)) rows.push({ ...row, duplicate_count: 1, isSecond: true });
        until_ms = doubles.end.next_ms;
    }
    return { rows: [...rows, ...(await askRetries(rows, signal))], end: answer.end };
}

export class History {
    blocks = []; // the newest first
    places = []; // { node, job } of each that a row was about; node "": it did not run
    rowCount = 0;
    isFull = false; // the window has more runs than are held
    error = null;
    #placeIndexes = new Map();
    #freeMs = 0;
    #reloadCount = 0;

    constructor(job) {
        this.job = job;
    }

    #placeOf(row) {
        const node = didNotRun(row) ? "" : row.node, key = `${node} ${row.job}`;
        if (!this.#placeIndexes.has(key)) this.#placeIndexes.set(key, this.places.push({ node, job: row.job }) - 1);
        return this.#placeIndexes.get(key);
    }

    // Infinity stands for now: the start of what waits, the end of what runs.
    #makeBlock(rows, facts) {
        const [due, start, end] = [0, 0, 0].map(() => new Float64Array(rows.length));
        const place = new Uint32Array(rows.length), mark = new Uint8Array(rows.length);
        let lastMs = facts.untilMs;
        rows.forEach((row, i) => {
            const isOpen = !row.outcome, hasRun = !didNotRun(row);
            start[i] = hasRun ? row.started_ms || (isOpen ? Infinity : row.ended_ms || row.due_ms) : row.due_ms;
            due[i] = row.isRetry ? start[i] : Math.min(row.due_ms + row.jitter_ms, start[i]);
            end[i] = isOpen ? Infinity : Math.max(start[i], hasRun ? row.ended_ms : row.last_due_ms ?? 0);
            place[i] = this.#placeOf(row);
            mark[i] = MARKS[toneOf(outcomeOf(row))] | (row.duplicate_count ? DOUBLE : 0);
            lastMs = Math.max(lastMs, end[i]);
        });
        return { ...facts, rows, due, start, end, place, mark, lastMs };
    }

    #keep(blocks) {
        this.blocks = blocks.sort((a, b) => b.untilMs - a.untilMs);
        this.rowCount = blocks.reduce((sum, block) => sum + block.rows.length, 0);
    }

    async #loadPage(sinceMs, untilMs, signal) {
        const askedMs = nowMs();
        const { rows, end } = await askPage({ job: this.job, since_ms: sinceMs, until_ms: untilMs }, signal);
        const facts = { sinceMs: end.next_ms ? end.next_ms + 1 : sinceMs, untilMs, askedMs, silent: end.unreachable.join(), note: end.text };
        return this.#makeBlock(rows, facts);
    }

    // Until it is whole, the old stays. What has settled gets blocks of its own, which are not asked for again.
    async #reload({ sinceMs, untilMs }, signal) {
        const begunMs = performance.now(), settledMs = nowMs() - YOUNG_MS, fresh = [];
        for (let atMs = untilMs; atMs >= sinceMs; atMs = fresh.at(-1).sinceMs - 1) {
            const isParted = atMs > settledMs && sinceMs < settledMs - YOUNG_MS;
            fresh.push(await this.#loadPage(isParted ? settledMs + 1 : sinceMs, atMs, signal));
        }
        this.#keep([...this.blocks.filter((block) => block.untilMs < sinceMs || block.sinceMs > untilMs), ...fresh]);
        this.#reloadCount++;
        this.#freeMs = performance.now() + Math.max(getGapMs(), Math.min(REST_FACTOR * (performance.now() - begunMs), AGAIN_MS.open));
    }

    #isStale(block, now) {
        const why = block.toldMs >= block.askedMs ? "told" : block.untilMs > block.askedMs - YOUNG_MS ? "young"
            : block.lastMs === Infinity ? "open" : block.silent ? "partial" : "";
        return now - block.askedMs >= AGAIN_MS[why];
    }

    // Of the stale blocks that can be seen, in turns the newest and the one that has waited longest. The young ones go
    // together, up to now.
    #findStale({ fromMs, toMs }, now) {
        const seen = this.blocks.filter((block) => block.lastMs >= fromMs && block.sinceMs <= toMs && this.#isStale(block, now));
        const next = this.#reloadCount % 2 ? seen.reduce((a, b) => (b.askedMs < a.askedMs ? b : a), seen[0]) : seen[0];
        if (!next || next.untilMs < now - 3 * YOUNG_MS) return next;
        const young = this.blocks.filter((block) => block.untilMs > block.askedMs - YOUNG_MS && block.untilMs >= now - 3 * YOUNG_MS);
        return { sinceMs: Math.min(next.sinceMs, young.at(-1)?.sinceMs ?? Infinity), untilMs: Math.max(now, this.blocks[0].untilMs) };
    }

    // What is not loaded from one time to the other, the newest first. The last moments are left to the young blocks.
    gaps(fromMs, toMs) {
        const found = [], now = nowMs();
        let untilMs = Math.floor(Math.min(toMs, this.blocks[0]?.untilMs > now - YOUNG_MS ? this.blocks[0].untilMs : now));
        for (const block of [...this.blocks, { sinceMs: -Infinity, untilMs: -Infinity }]) {
            const sinceMs = Math.max(Math.ceil(fromMs), block.untilMs + 1, 1);
            if (sinceMs <= untilMs) found.push({ sinceMs, untilMs });
            untilMs = Math.min(untilMs, block.sinceMs - 1);
        }
        return found;
    }

    // A margin is loaded too, in steps, so that not each pixel of a move is a question.
    #findGap({ fromMs, toMs }) {
        const stepMs = 2 ** Math.floor(Math.log2((toMs - fromMs) / 2));
        const sinceMs = Math.floor(fromMs / stepMs) * stepMs, untilMs = Math.ceil(toMs / stepMs) * stepMs;
        if (this.rowCount >= ROW_COUNT_MAX) this.#keep(this.blocks.filter((block) => block.lastMs >= sinceMs && block.sinceMs <= untilMs));
        this.isFull = this.rowCount >= ROW_COUNT_MAX;
        if (this.isFull) return undefined;
        const backMs = Math.floor(sinceMs / LOOK_BACK_MS - 1) * LOOK_BACK_MS;
        const before = this.blocks.filter((block) => block.untilMs < sinceMs && block.untilMs >= backMs);
        const looksBack = before.reduce((sum, block) => sum + block.rows.length, 0) < LOOK_BACK_ROW_COUNT && this.rowCount < ROW_COUNT_MAX / 2;
        return this.gaps(sinceMs, untilMs)[0] ?? (looksBack ? this.gaps(backMs, sinceMs)[0] : undefined);
    }

    // False: there was nothing to do.
    async #step(window, signal) {
        const stale = performance.now() >= this.#freeMs && this.#findStale(window, nowMs());
        const gap = !stale && this.#findGap(window);
        if (stale) await this.#reload(stale, signal);
        if (gap) this.#keep([...this.blocks, await this.#loadPage(gap.sinceMs, gap.untilMs, signal)]);
        return Boolean(stale || gap);
    }

    // Who comes back may know of what was loaded without it; and while nobody listened anything may have happened.
    #hear(name, data) {
        const now = nowMs(), isOurs = name === "run" && (!this.job || data.job === this.job);
        for (const block of this.blocks) {
            const isHit = isOurs && data.due_ms <= (block === this.blocks[0] ? Infinity : block.untilMs) && (data.last_due_ms ?? data.due_ms) >= block.sinceMs;
            const isRetry = isOurs && data.attempt > 1 && data.cause && block.rows.some((row) => row.cause === data.cause);
            if (isHit || isRetry || (name === "open" && block.askedMs < now - YOUNG_MS) || (name === "member" && block.silent)) block.toldMs = now;
        }
    }

    // Loads what getWindow() shows, and keeps it true, until the signal says stop.
    async follow(getWindow, onChange, signal) {
        let wake;
        const unlisten = listen((name, data) => {
            this.#hear(name, data);
            wake?.();
        });
        this.#hear("open");
        while (!signal.aborted) {
            const begunMs = performance.now();
            let restMs = 100;
            wake = null;
            try {
                if (!document.hidden && (await this.#step(getWindow(), signal))) {
                    [this.error, restMs] = [null, (performance.now() - begunMs) / 4];
                    onChange();
                }
            } catch (error) {
                if (signal.aborted) break;
                [this.error, restMs] = [error, RETRY_MS];
                onChange();
            }
            await new Promise((resolve) => {
                setTimeout(resolve, restMs);
                wake = this.error ? null : resolve;
            });
        }
        unlisten();
    }

    // visit(block, index) for each row that has something between the two times.
    visit(fromMs, toMs, visit) {
        for (const block of this.blocks) {
            if (block.lastMs < fromMs || block.sinceMs > toMs) continue;
            for (let i = 0; i < block.due.length; i++) if (block.due[i] <= toMs && block.end[i] >= fromMs) visit(block, i);
        }
    }
}
