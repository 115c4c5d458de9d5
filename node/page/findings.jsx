// findings.jsx - problems that need attention, as listed by `katydid status`, each with a link to its job or node.
import { itemsOf } from "./api.js";
import { useQuery } from "./live.js";
import { Linked, NodeLink, Relative, Sentence } from "./components.jsx";
import { linkTo, linkToRun } from "./route.js";
import { count, isFailure, isFinal, number, some } from "./format.js";

const OFFLINE_COUNT_MAX = 3, JOB_COUNT = 5;

const isOfJob = ({ topic }) => topic === "job" || topic === "channel";
export const endOf = (job) => (name, run) => name === "run" && run.job === job && run.outcome;

// Shows the job's most recent finished run, if that run was unsuccessful.
function LastFailure({ job }) {
    const fields = "job,run,due,ended,node,outcome,retrying,reason,is_task";
    const { answer } = useQuery("/v1/runs", { job, limit: 4, fields }, { on: endOf(job), everyMs: 30000 });
    const run = itemsOf(answer, "run").find((row) => isFinal(row) && !row.is_task);
    return run && isFailure(run.outcome) && (
        <div class="quiet">
            {run.outcome} <Relative atMs={run.ended_ms || run.due_ms} />{run.node && <> on <NodeLink name={run.node} /></>}
            {run.reason && <Sentence text={`: ${run.reason}`} />} · <a class="tight" href={linkToRun(run)}>log and events</a>
        </div>
    );
}

// Converts a job listed by /v1/jobs?failed=true into a finding in the format of /v1/status.
export function findingOf({ name, last, problem }) {
    const [, channel] = /^notify\/(.*)/.exec(name) ?? [], what = problem ?? last?.outcome ?? "failed";
    if (channel) return { topic: "channel", subject: name, text: `channel ${channel} cannot send: ${what}; \`katydid notify test ${channel}\`` };
    return { topic: "job", subject: name, text: `job ${name}: ${what}${problem ? "" : `; \`katydid why ${name}\``}` };
}

// Returns the findings to display. /v1/status holds at most 15, with jobs last, so a large outage could hide failing
// jobs. Many offline nodes are therefore merged into one line, and failing jobs are fetched separately if the list was
// truncated.
export function useFindings(findings, members) {
    const rest = findings.find(({ topic }) => topic === "more");
    const parameters = { failed: true, limit: JOB_COUNT, fields: "name,last,problem,match_count" };
    const { answer } = useQuery(rest && "/v1/jobs", parameters, { on: (name, run) => name === "run" && isFailure(run.outcome), everyMs: 5000 });
    const offline = members.filter(({ state }) => state === "dead").map(({ name }) => name), areMany = offline.length > OFFLINE_COUNT_MAX;
    const jobs = itemsOf(answer, "job"), moreCount = (itemsOf(answer, "tally")[0]?.match_count ?? 0) - jobs.length;
    const isShownElsewhere = (finding) => finding === rest || (rest && isOfJob(finding)) || (areMany && finding.topic === "node" && offline.includes(finding.subject));
    return [
        areMany && { link: linkTo("nodes", "", { show: "offline" }), text: `${number(offline.length)} nodes are offline: ${some(offline)}` },
        ...findings.filter((finding) => !isShownElsewhere(finding)),
        rest && !areMany && !findings.some(isOfJob) && { link: linkTo("nodes"), text: rest.text },
        ...jobs.map(findingOf),
        moreCount > 0 && { link: linkTo("jobs", "", { show: "failed" }), text: `and ${count(moreCount, "more job")}` },
    ].filter(Boolean);
}

function linkOf({ topic, subject }) {
    if (isOfJob({ topic })) return linkTo("jobs", subject);
    return subject && topic !== "operator" ? linkTo("nodes", subject) : "";
}

// Renders one finding. A summary line links as a whole; otherwise only the job or node name is a link.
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
