// findings.jsx - what needs a person, as `katydid status` lists it, each with the way to its subject.
import { partsOf } from "./api.js";
import { useAsk } from "./live.js";
import { Linked, NodeLink, Relative } from "./parts.jsx";
import { linkTo, linkToRun } from "./route.js";
import { count, isWrong, number, some } from "./words.js";

const AWAY_COUNT_MAX = 3, JOB_COUNT = 5;

const isOfJob = ({ matter }) => matter === "job" || matter === "channel";
export const endOf = (job) => (name, run) => name === "run" && run.job === job && run.outcome;

// How the job went last, if that was badly.
function LastFailure({ job }) {
    const fields = "job,run,due,ended,node,outcome,reason";
    const { answer } = useAsk("/v1/runs", { job, limit: 4, fields }, { on: endOf(job), everyMs: 30000 });
    const run = partsOf(answer, "run").find(({ outcome }) => outcome);
    return run && isWrong(run.outcome) && (
        <div class="quiet">
            <Relative atMs={run.ended_ms || run.due_ms} />{run.node && <> on <NodeLink name={run.node} /></>}
            {run.reason && `: ${run.reason}`} · <a class="tight" href={linkToRun(run)}>log and events</a>
        </div>
    );
}

// As the status would say it, of a job that /v1/jobs?failed=true lists.
export function findingOf({ name, last, problem }) {
    const [, channel] = /^notify\/(.*)/.exec(name) ?? [], what = problem ?? last?.outcome ?? "failed";
    if (channel) return { matter: "channel", subject: name, text: `channel ${channel} cannot send: ${what}; \`katydid notify test ${channel}\`` };
    return { matter: "job", subject: name, text: `job ${name}: ${what}${problem ? "" : `; \`katydid why ${name}\``}` };
}

// The status has room for 15, and jobs come last. So that a hall without power hides no job, many nodes that are away
// make one line, and where the list is cut off the jobs are asked for.
export function useFindings(findings, members) {
    const rest = findings.find(({ matter }) => matter === "more");
    const parameters = { failed: true, limit: JOB_COUNT, fields: "name,last,problem,match_count" };
    const { answer } = useAsk(rest && "/v1/jobs", parameters, { on: (name, run) => name === "run" && isWrong(run.outcome), everyMs: 5000 });
    const away = members.filter(({ state }) => state === "dead").map(({ name }) => name), areMany = away.length > AWAY_COUNT_MAX;
    const jobs = partsOf(answer, "job"), moreCount = (partsOf(answer, "tally")[0]?.match_count ?? 0) - jobs.length;
    const isToldElse = (finding) => finding === rest || (rest && isOfJob(finding)) || (areMany && finding.matter === "node" && away.includes(finding.subject));
    return [
        areMany && { link: linkTo("nodes", "", { search: "dead" }), text: `${number(away.length)} nodes are offline: ${some(away)}` },
        ...findings.filter((finding) => !isToldElse(finding)),
        rest && !areMany && !findings.some(isOfJob) && { link: linkTo("nodes"), text: rest.text },
        ...jobs.map(findingOf),
        moreCount > 0 && { link: linkTo("jobs", "", { show: "failed" }), text: `and ${count(moreCount, "more job")}` },
    ].filter(Boolean);
}

function linkOf({ matter, subject }) {
    if (isOfJob({ matter })) return linkTo("jobs", subject);
    return subject && matter !== "operator" ? linkTo("nodes", subject) : "";
}

// A summary line has a `link` of its own. In any other finding, the name of its subject is the link.
function Finding({ finding }) {
    const { subject, text, link } = finding;
    return (
        <li class="note bad">
            {link ? <a href={link}>{text}</a> : <Linked text={text} word={subject?.replace(/^notify\//, "")} link={linkOf(finding)} />}
            {isOfJob(finding) && subject && <LastFailure job={subject} />}
        </li>
    );
}

export const Findings = ({ findings }) => findings.length > 0 && (
    <ul class="findings">{findings.map((finding, i) => <Finding key={isOfJob(finding) ? finding.subject : i} finding={finding} />)}</ul>
);
