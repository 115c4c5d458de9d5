// happenings.js - take-overs, cuts and nodes that were away, made of what each node noted (/v1/story).
//
// A node only knows whom it has lost sight of. Where two had lost each other at the same time both were alive, and
// the network was cut; so a cut is known for one when it has healed, and until then the others are just away.
import { ask, partsOf } from "./api.js";

const PAGE_COUNT_MAX = 8;
const BLINK_MS = 3000; // a node that starts has to find the others first

// { lines, cutMs, lastJob }; cutMs: there was too much, and from then on it is left out.
async function askLines({ job, sinceMs, untilMs }, signal) {
    const lines = [];
    let since_ms = sinceMs, lastJob;
    for (let page = 0; since_ms && page < PAGE_COUNT_MAX; page++) {
        const answer = await ask("/v1/story", { job, since_ms, until_ms: untilMs, fields: "at,node,job,kind,about" }, { signal });
        lines.push(...partsOf(answer, "story").filter((line) => line.kind !== "other"));
        lastJob = partsOf(answer, "story").findLast((line) => line.job)?.job ?? lastJob;
        since_ms = answer.end.next_ms;
    }
    return { lines, cutMs: since_ms, lastJob };
}

// { lines, sinceMs, cutMs, hasAllOfNodes }. Thousands of jobs that change hands would hide what the nodes note of each
// other; that also comes with the story of any one job.
export async function askStory(question, signal) {
    const { lines, cutMs, lastJob } = await askLines(question, signal);
    const rest = cutMs && !question.job && lastJob && (await askLines({ ...question, job: lastJob, sinceMs: cutMs }, signal));
    if (rest) lines.push(...rest.lines.filter((line) => !line.job));
    return { lines, sinceMs: question.sinceMs, cutMs, hasAllOfNodes: rest && !rest.cutMs };
}

// For each pair "seer node": [{ seer, node, kind, fromMs, toMs }]. A seer that starts anew has forgotten what it saw.
function lossesOf({ lines, sinceMs }) {
    const losses = new Map(), starts = new Map(), open = new Map();
    for (const { kind, node: seer, about: node, at_ms: atMs } of lines) {
        if (kind === "started") {
            open.get(seer)?.forEach((loss) => (loss.toMs = Math.min(loss.toMs, atMs)));
            open.delete(seer);
            starts.set(seer, atMs);
        }
        if (!node) continue;
        const key = `${seer} ${node}`, known = losses.get(key) ?? losses.set(key, []).get(key);
        if (known.at(-1)?.toMs !== Infinity) {
            known.push({ seer, node, kind, fromMs: kind === "back" ? starts.get(seer) ?? sinceMs : atMs, toMs: Infinity });
            (open.get(seer) ?? open.set(seer, []).get(seer)).push(known.at(-1));
        }
        if (kind === "back") known.at(-1).toMs = atMs;
    }
    return losses;
}

function unite(bands) {
    const united = [];
    for (const band of bands.sort((a, b) => a.node.localeCompare(b.node) || a.kind.localeCompare(b.kind) || a.fromMs - b.fromMs)) {
        const last = united.at(-1);
        if (last?.node === band.node && last.kind === band.kind && band.fromMs <= last.toMs) last.toMs = Math.max(last.toMs, band.toMs);
        else united.push(band);
    }
    return united;
}

// { bands: [{ node, kind: "away" | "left" | "cut", fromMs, toMs }], takeovers: lines }. Cuts are as this node had them.
export function happeningsOf(story, members, now) {
    const self = members.find((member) => member.self)?.name, losses = lossesOf(story), bands = [];
    const gone = new Map(members.filter((member) => ["dead", "left", "unheard"].includes(member.state)).map((member) => [member.name, member]));
    const startsOf = new Map(); // a node that ran all the while was not away, however long a new one took to find it
    for (const { kind, node, at_ms } of story.lines) if (kind === "started") startsOf.set(node, [...(startsOf.get(node) ?? []), at_ms]);
    const isLong = (loss) => loss.toMs - loss.fromMs > BLINK_MS || loss.kind !== "back";
    for (const { seer, node, kind, fromMs, toMs } of [...losses.values()].flat().filter(isLong)) {
        const hadLost = (one) => losses.get(`${one} ${seer}`)?.some((other) => isLong(other) && other.fromMs < toMs && other.toMs > fromMs);
        const isCut = hadLost(node), isFromBeyond = seer !== self && (isCut || hadLost(self));
        const starts = startsOf.get(node), wasSlow = kind === "back" && !isCut && starts?.[0] < fromMs && !starts.some((ms) => ms > fromMs - BLINK_MS && ms <= toMs);
        if (isFromBeyond || wasSlow || (toMs === Infinity && !gone.has(node))) continue;
        bands.push({ node, kind: isCut ? "cut" : kind === "left" ? "left" : "away", fromMs, toMs });
    }
    for (const { name, state, silent_ms } of gone.values())
        if (state !== "left" && silent_ms) bands.push({ node: name, kind: "away", fromMs: now - silent_ms, toMs: Infinity });
    return { self, bands: unite(bands), takeovers: story.lines.filter((line) => line.kind === "takeover") };
}
