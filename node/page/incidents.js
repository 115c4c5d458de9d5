// incidents.js - derives takeovers, network partitions and node outages from the nodes' event logs (/v1/event-log).
//
// A node only logs which peers it lost contact with. If two nodes lost each other at the same time, both were alive and
// the network was partitioned. A partition can thus be recognized only after it heals; until then the other side
// appears offline.
import { ask, itemsOf } from "./api.js";

const PAGE_COUNT_MAX = 8;
const OUTAGE_MS_MIN = 3000; // shorter outages are ignored: a starting node needs time to find its peers

// Fetches event-log entries and returns { lines, cutMs, lastJob }. If there were too many, cutMs is the time from which
// entries are missing.
async function loadEntries({ job, sinceMs, untilMs }, signal) {
    const lines = [];
    let since_ms = sinceMs, lastJob;
    for (let page = 0; since_ms && page < PAGE_COUNT_MAX; page++) {
        const answer = await ask("/v1/event-log", { job, since_ms, until_ms: untilMs, fields: "at,node,job,kind,about" }, { signal });
        lines.push(...itemsOf(answer, "event_log").filter((line) => line.kind !== "other"));
        lastJob = itemsOf(answer, "event_log").findLast((line) => line.job)?.job ?? lastJob;
        since_ms = answer.end.next_ms;
    }
    return { lines, cutMs: since_ms, lastJob };
}

// Fetches the event log and returns { lines, sinceMs, cutMs, hasAllOfNodes }. Thousands of takeovers can crowd out the
// membership events. In that case the remaining ones are fetched through a single job's log, which includes them too.
export async function loadEventLog(query, signal) {
    const { lines, cutMs, lastJob } = await loadEntries(query, signal);
    const rest = cutMs && !query.job && lastJob && (await loadEntries({ ...query, job: lastJob, sinceMs: cutMs }, signal));
    if (rest) lines.push(...rest.lines.filter((line) => !line.job));
    return { lines, sinceMs: query.sinceMs, cutMs, hasAllOfNodes: rest && !rest.cutMs };
}

// Returns a map from "observer node" to the periods in which the observer had no contact with the node: [{ observer,
// node, kind, fromMs, toMs }]. A restart of the observer ends its open periods.
function lossesOf({ lines, sinceMs }) {
    const losses = new Map(), starts = new Map(), open = new Map();
    for (const { kind, node: observer, about: node, at_ms: atMs } of lines) {
        if (kind === "started") {
            open.get(observer)?.forEach((loss) => (loss.toMs = Math.min(loss.toMs, atMs)));
            open.delete(observer);
            starts.set(observer, atMs);
        }
        if (!node) continue;
        const key = `${observer} ${node}`, known = losses.get(key) ?? losses.set(key, []).get(key);
        if (known.at(-1)?.toMs !== Infinity) {
            known.push({ observer, node, kind, fromMs: kind === "back" ? starts.get(observer) ?? sinceMs : atMs, toMs: Infinity });
            (open.get(observer) ?? open.set(observer, []).get(observer)).push(known.at(-1));
        }
        if (kind === "back") known.at(-1).toMs = atMs;
    }
    return losses;
}

function mergeBands(bands) {
    const united = [];
    for (const band of bands.sort((a, b) => a.node.localeCompare(b.node) || a.kind.localeCompare(b.kind) || a.fromMs - b.fromMs)) {
        const last = united.at(-1);
        if (last?.node === band.node && last.kind === band.kind && band.fromMs <= last.toMs) last.toMs = Math.max(last.toMs, band.toMs);
        else united.push(band);
    }
    return united;
}

// Returns { self, bands: [{ node, kind: "offline" | "left" | "cut", fromMs, toMs }], takeovers }. Partitions ("cut") are
// reported from this node's side.
export function incidentsOf(eventLog, members, now) {
    const self = members.find((member) => member.self)?.name, losses = lossesOf(eventLog), bands = [];
    const gone = new Map(members.filter((member) => ["dead", "left", "unconfirmed"].includes(member.state)).map((member) => [member.name, member]));
    // Start times by node. A node that kept running was not offline, however long a new peer took to find it.
    const startsOf = new Map();
    for (const { kind, node, at_ms } of eventLog.lines) if (kind === "started") startsOf.set(node, [...(startsOf.get(node) ?? []), at_ms]);
    const isLong = (loss) => loss.toMs - loss.fromMs > OUTAGE_MS_MIN || loss.kind !== "back";
    for (const { observer, node, kind, fromMs, toMs } of [...losses.values()].flat().filter(isLong)) {
        const hadLost = (one) => losses.get(`${one} ${observer}`)?.some((other) => isLong(other) && other.fromMs < toMs && other.toMs > fromMs);
        const isCut = hadLost(node), isFromBeyond = observer !== self && (isCut || hadLost(self));
        const starts = startsOf.get(node), wasSlow = kind === "back" && !isCut && starts?.[0] < fromMs && !starts.some((ms) => ms > fromMs - OUTAGE_MS_MIN && ms <= toMs);
        if (isFromBeyond || wasSlow || (toMs === Infinity && !gone.has(node))) continue;
        bands.push({ node, kind: isCut ? "cut" : kind === "left" ? "left" : "offline", fromMs, toMs });
    }
    for (const { name, state, silent_ms } of gone.values())
        if (state !== "left" && silent_ms) bands.push({ node: name, kind: "offline", fromMs: now - silent_ms, toMs: Infinity });
    return { self, bands: mergeBands(bands), takeovers: eventLog.lines.filter((line) => line.kind === "takeover") };
}
