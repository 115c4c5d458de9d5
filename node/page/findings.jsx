// findings.jsx - what needs a person, as `katydid status` lists it, each with the way to its subject.
import { partsOf } from "./api.js";
import { useAsk } from "./live.js";
import { NodeLink, Relative, Sentence } from "./parts.jsx";
import { linkTo, linkToRun } from "./route.js";
import { isWrong, shortJob, wholeJob } from "./words.js";

export const endOf = (job) => (name, run) => name === "run" && run.job === job && run.status !== "open";

// How the job went last, if that was badly.
function LastFailure({ job }) {
    const fields = "job,run,due_ms,ended_ms,node,status,reason,is_part";
    const { answer } = useAsk("/v1/runs", { job, limit: 4, fields }, { on: endOf(job), everyMs: 30000 });
    const run = partsOf(answer, "run").find(({ status, is_part }) => status !== "open" && !is_part);
    return run && isWrong(run.status) && (
        <div class="quiet">
            <Relative atMs={run.ended_ms || run.due_ms} />{run.node && <> on <NodeLink name={run.node} /></>}
            {run.reason && `: ${run.reason}`} · <a class="tight" href={linkToRun(run)}>log and story</a>
        </div>
    );
}

function linkOf({ matter, subject }) {
    if (matter === "more") return linkTo("jobs", "", { show: "failed" });
    if (matter === "job" || matter === "channel") return linkTo("jobs", shortJob(subject));
    return subject && matter !== "operator" ? linkTo("nodes", subject) : "";
}

// The words at its beginning that name the subject are the link.
function Finding({ finding }) {
    const { matter, subject, text } = finding, link = linkOf(finding);
    const [start = ""] = (link && /^(?:(?:job|node|channel) [^ :]+|and \d+ more)/.exec(text)) || [];
    return (
        <li class="note bad">
            {start && <a href={link}>{start}</a>}<Sentence text={text.slice(start.length)} />
            {(matter === "job" || matter === "channel") && subject && <LastFailure job={wholeJob(subject)} />}
        </li>
    );
}

export const Findings = ({ findings }) => findings.length > 0 && (
    <ul class="findings">{findings.map((finding, i) => <Finding key={finding.subject || i} finding={finding} />)}</ul>
);
