// history.js - the timeline's cache of runs. Each block is one page of /v1/runs and covers a range of time.
//
// A block holds all due times from its sinceMs to its untilMs. Blocks never overlap, and gaps between them are not
// loaded yet. A block that may be stale is fetched again and replaced entirely, so rows are never merged.
import { ask, itemsOf, runsWithTasks } from "./api.js";
import { getGapMs, listen, nowMs } from "./live.js";
import { loadRetries } from "./retries.js";
import { outcomeOf, toneOf } from "./format.js";

// Bit flags that say how a run is drawn. Where runs overlap, the highest of the first five flags wins.
export const QUIET = 1, GOOD = 2, BUSY = 4, WARN = 8, BAD = 16, DUPLICATE = 32, LATE = 64;
export const TONE_BITS = 31;
export const ROW_COUNT_MAX = 250000;

const MARKS = { quiet: QUIET, good: GOOD, busy: BUSY, warn: WARN, bad: BAD };
const FIELDS = "job,run,due,last_due,count,attempt,node,outcome,retrying,reason,started,ended,jitter_ms,task_count,task,tasks,duplicate_count,cause";
const PAGE_LIMIT = 200;
const YOUNG_MS = 30000; // records may still arrive this long after a due time, even without an event
const AGAIN_MS = { invalidated: 500, young: 3000, open: 20000, partial: 300000 };
const REST_FACTOR = 10; // reloads keep the fleet busy for at most a tenth of the time
const RETRY_MS = 3000;
// Also load this far before the window, to find long runs that extend into it.
const LOOK_BACK_MS = 86400000, LOOK_BACK_ROW_COUNT = 1000;

const didNotRun = (row) => !row.node || ["missed", "blocked", "skipped"].includes(row.outcome);

// Fetches one page of runs. The API lists only the authoritative run of each due time, so duplicate runs and running
// retries are fetched separately and added as rows.
async function loadRuns(query, signal) {
    const answer = await ask("/v1/runs", { ...query, limit: PAGE_LIMIT, fields: FIELDS }, { signal });
    // A fan-out run has no command; only its tasks are drawn, once their nodes have recorded them
    const rows = runsWithTasks(answer).filter((row) => !row.task_count && (!row.task || row.run || row.outcome));
    const duplicated = rows.filter((row) => row.duplicate_count), known = new Set(duplicated.map((row) => row.run));
    for (let until_ms = duplicated[0]?.due_ms; until_ms; ) {
        const more = { ...query, since_ms: duplicated.at(-1).due_ms, until_ms, duplicates: true, limit: PAGE_LIMIT, fields: FIELDS };
        const duplicates = await ask("/v1/runs", more, { signal });
        for (const row of itemsOf(duplicates, "run")) if (!known.has(row.run)) rows.push({ ...row, duplicate_count: 1, isSecond: true });
        until_ms = duplicates.end.next_ms;
    }
    return { rows: [...rows, ...(await loadRetries(rows, signal))], end: answer.end };
}

export class History {
    blocks = []; // newest first
    places = []; // distinct { node, job } pairs of the loaded rows; node is "" for due times that did not run
    rowCount = 0;
    isFull = false; // true if the window contains more runs than the cache can hold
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

    // Packs rows into typed arrays for drawing. Infinity means "now": the start of a waiting run or the end of a
    // running one.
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
            mark[i] = MARKS[toneOf(outcomeOf(row))] | (row.duplicate_count ? DUPLICATE : 0);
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
        const { rows, end } = await loadRuns({ job: this.job, since_ms: sinceMs, until_ms: untilMs }, signal);
        const facts = { sinceMs: end.next_ms ? end.next_ms + 1 : sinceMs, untilMs, askedMs, silent: end.unreachable.join(), note: end.text };
        return this.#makeBlock(rows, facts);
    }

    // Reloads a range, keeping the old blocks until all pages have arrived. Due times too old to change go into
    // separate blocks, which need no further reloads.
    async #reload({ sinceMs, untilMs }, signal) {
        const begunMs = performance.now(), settledMs = nowMs() - YOUNG_MS, fresh = [];
        for (let atMs = untilMs; atMs >= sinceMs; atMs = fresh.at(-1).sinceMs - 1) {
            const isSplit = atMs > settledMs && sinceMs < settledMs - YOUNG_MS;
            fresh.push(await this.#loadPage(isSplit ? settledMs + 1 : sinceMs, atMs, signal));
        }
        this.#keep([...this.blocks.filter((block) => block.untilMs < sinceMs || block.sinceMs > untilMs), ...fresh]);
        this.#reloadCount++;
        this.#freeMs = performance.now() + Math.max(getGapMs(), Math.min(REST_FACTOR * (performance.now() - begunMs), AGAIN_MS.open));
    }

    #isStale(block, now) {
        const why = block.invalidatedMs >= block.askedMs ? "invalidated" : block.untilMs > block.askedMs - YOUNG_MS ? "young"
            : block.lastMs === Infinity ? "open" : block.silent ? "partial" : "";
        return now - block.askedMs >= AGAIN_MS[why];
    }

    // Picks the next visible stale range to reload, alternating between the newest block and the least recently loaded.
    // Recent blocks are reloaded together, up to the present.
    #findStale({ fromMs, toMs }, now) {
        const seen = this.blocks.filter((block) => block.lastMs >= fromMs && block.sinceMs <= toMs && this.#isStale(block, now));
        const next = this.#reloadCount % 2 ? seen.reduce((a, b) => (b.askedMs < a.askedMs ? b : a), seen[0]) : seen[0];
        if (!next || next.untilMs < now - 3 * YOUNG_MS) return next;
        const young = this.blocks.filter((block) => block.untilMs > block.askedMs - YOUNG_MS && block.untilMs >= now - 3 * YOUNG_MS);
        return { sinceMs: Math.min(next.sinceMs, young.at(-1)?.sinceMs ?? Infinity), untilMs: Math.max(now, this.blocks[0].untilMs) };
    }

    // Returns the ranges between the two times that are not loaded, newest first. The last few seconds are excluded,
    // because reloading the recent blocks covers them.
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

    // Returns the next range to load. The window is rounded outwards, so that panning does not send a request per
    // pixel.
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

    // Reloads one stale range or loads one gap. Returns false if there was nothing to do.
    async #step(window, signal) {
        const stale = performance.now() >= this.#freeMs && this.#findStale(window, nowMs());
        const gap = !stale && this.#findGap(window);
        if (stale) await this.#reload(stale, signal);
        if (gap) this.#keep([...this.blocks, await this.#loadPage(gap.sinceMs, gap.untilMs, signal)]);
        return Boolean(stale || gap);
    }

    // Marks the blocks that an event makes stale. A returning node may have runs that a partial result lacked, and any
    // block may have changed while the event stream was disconnected.
    #handleEvent(name, data) {
        const now = nowMs(), isOurs = name === "run" && (!this.job || data.job === this.job);
        for (const block of this.blocks) {
            const isHit = isOurs && data.due_ms <= (block === this.blocks[0] ? Infinity : block.untilMs) && (data.last_due_ms ?? data.due_ms) >= block.sinceMs;
            const isRetry = isOurs && data.attempt > 1 && data.cause && block.rows.some((row) => row.cause === data.cause);
            if (isHit || isRetry || (name === "open" && block.askedMs < now - YOUNG_MS) || (name === "member" && block.silent)) block.invalidatedMs = now;
        }
    }

    // Loads the range that getWindow() returns and keeps it up to date until `signal` is aborted.
    async follow(getWindow, onChange, signal) {
        let wake;
        const unlisten = listen((name, data) => {
            this.#handleEvent(name, data);
            wake?.();
        });
        this.#handleEvent("open");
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

    // Calls visit(block, index) for each row that overlaps the given time range.
    visit(fromMs, toMs, visit) {
        for (const block of this.blocks) {
            if (block.lastMs < fromMs || block.sinceMs > toMs) continue;
            for (let i = 0; i < block.due.length; i++) if (block.due[i] <= toMs && block.end[i] >= fromMs) visit(block, i);
        }
    }
}
