// batches.jsx - batches of one-off tasks (`katydid submit`) and their progress. Routes: #/batches, and
// #/batches/NAME?show=all&task=N.
import { useState } from "preact/hooks";
import { itemsOf } from "./api.js";
import { nowMs, useQuery } from "./live.js";
import { Log } from "./log.jsx";
import { Facts, LoadState, NodeLink, Relative, Section, State, Table } from "./components.jsx";
import { Confirm, Outcome, useOperator, useSigning } from "./operator.jsx";
import { go, linkTo } from "./route.js";
import { count, duration, number, outcomeOf, time } from "./format.js";

const isAboutTasks = (name, data) => name === "watch" || (name === "run" && /\.tmp\d+$/.test(data.job));
const REFRESH = { on: isAboutTasks, everyMs: 5000 }, ROW_COUNT = 100;
const TASK_FIELDS = "task,args,node,outcome,reason,started,ended";
// [key, word, tone]; the counts with a tone fill the progress bar, in this order.
const COUNTS = [["tasks_ok", "ok", "good"], ["tasks_failed", "failed", "bad"], ["tasks_not_run", "not run", "quiet"],
    ["tasks_running", "running", "busy"], ["tasks_waiting", "waiting"], ["tasks_missing", "not received"]];

const endedCountOf = (batch) => batch.tasks_ok + batch.tasks_failed + batch.tasks_not_run;
const argumentsOf = (task) => task.args.map((word) => (/^[^\s"]+$/.test(word) ? word : JSON.stringify(word))).join(" ");

const Progress = ({ batch }) => (
    <>
        <div class="progress" role="progressbar" aria-label="Finished tasks" aria-valuenow={endedCountOf(batch)} aria-valuemax={batch.task_count}>
            {COUNTS.map(([key, , tone]) => tone && batch[key] > 0 && <span class={tone} style={{ width: `${100 * batch[key] / batch.task_count}%` }} />)}
        </div>
        <div class="quiet counts">{COUNTS.filter(([key]) => batch[key]).map(([key, word]) => `${number(batch[key])}\u00a0${word}`).join(", ")}</div>
    </>
);

const End = ({ batch }) => (batch.outcome ? <Relative atMs={batch.ended_ms} /> : batch.predicted_end_ms > 0 && <>expected <Relative atMs={batch.predicted_end_ms} isAhead /></>);

// Renders a table that grows by ROW_COUNT rows on request.
function LongTable({ rows, ...rest }) {
    const [limit, setLimit] = useState(ROW_COUNT);
    return (
        <>
            <Table rows={rows.slice(0, limit)} {...rest} />
            {rows.length > limit && <div class="tools"><button onClick={() => setLimit(limit + ROW_COUNT)}>Show more</button>{number(limit)} of {number(rows.length)}</div>}
        </>
    );
}

function List() {
    const asked = useQuery("/v1/batches", {}, REFRESH);
    const batches = itemsOf(asked.answer, "batch").sort((a, b) => !b.outcome - !a.outcome || b.submitted_ms - a.submitted_ms);
    return (
        <>
            <h1>Batches {batches.length > 0 && <small>{number(batches.length)}</small>}</h1>
            <LongTable rows={batches} keyOf={({ batch }) => batch} columns={[
                ["Batch", ({ batch }) => <a href={linkTo("batches", batch)}>{batch}</a>, "name"],
                ["State", (batch) => <State word={outcomeOf(batch)} />],
                ["Progress", (batch) => <Progress batch={batch} />, "half"],
                ["Submitted", (batch) => time(batch.submitted_ms, nowMs()), "wide"],
                ["End", (batch) => <End batch={batch} />, "last wide"],
            ]} />
            {asked.answer && !batches.length && <p class="quiet">There are no batches. <code>katydid submit --each-line FILE -- COMMAND</code> runs one task per line.</p>}
            <LoadState of={asked} />
        </>
    );
}

function Actions({ name, batch }) {
    const session = useOperator(), signing = useSigning(), act = (action, done) => () => signing.sign(action, { batch: name }, done);
    return session?.canSign && (
        <>
            <div class="tools">
                {batch.tasks_failed + batch.tasks_not_run > 0 && <button onClick={act("retry", "Submitted the unsuccessful tasks again.")}>Retry failed tasks</button>}
                {!batch.outcome && <Confirm label="Cancel batch" question="Stop all running and waiting tasks?" onConfirm={act("cancel", "Requested the cancellation.")} />}
            </div>
            <Outcome of={signing} />
        </>
    );
}

// The list can have 100,000 rows, so it is reloaded when the batch's counts have changed, and less often if it is long.
function Tasks({ name, batch, showsAll }) {
    const rowCount = showsAll ? batch.task_count : batch.tasks_failed + batch.tasks_not_run;
    const counts = COUNTS.map(([key]) => batch[key]).join();
    const asked = useQuery("/v1/batches", { batch: name, tasks: showsAll, failed: !showsAll, fields: TASK_FIELDS },
        { everyMs: 30000, keeps: true, revision: rowCount > 10 * ROW_COUNT ? batch.outcome : counts });
    const tasks = itemsOf(asked.answer, "batch_task").sort((a, b) => a.task - b.task);
    const filter = (title, isAll) => <button aria-pressed={showsAll === isAll} onClick={() => go(linkTo("batches", name, { show: isAll ? "all" : "failed" }))}>{title}</button>;
    return (
        <Section title="Tasks">
            <div class="tools">{filter("Unsuccessful", false)}{filter("All", true)}</div>
            <LongTable rows={tasks} keyOf={({ task }) => task} columns={[
                ["Task", ({ task }) => <a href={linkTo("batches", name, { task })}>{task}</a>, "when"],
                ["Arguments", argumentsOf],
                ["Outcome", (task) => <><State word={outcomeOf(task)} /> <span class="quiet">{task.outcome && task.reason}</span></>],
                ["Node", (task) => <NodeLink name={task.node} />],
                ["Duration", (task) => task.started_ms > 0 && task.ended_ms >= task.started_ms && duration(task.ended_ms - task.started_ms), "amount wide"],
            ]} />
            {asked.answer && !tasks.length && <p class="quiet">None.</p>}
            {(asked.error || !asked.answer) && <LoadState of={asked} />}
        </Section>
    );
}

function Batch({ name, show }) {
    const asked = useQuery("/v1/batches", { batch: name }, REFRESH), [batch] = itemsOf(asked.answer, "batch");
    return (
        <>
            <h1>{name} {batch && <small><State word={outcomeOf(batch)} /></small>}</h1>
            {batch && (
                <>
                    <Progress batch={batch} />
                    <Actions name={name} batch={batch} />
                    <Facts facts={[
                        ["Command", <code>{batch.command}</code>],
                        ["Submitted", `${time(batch.submitted_ms, nowMs())}, ${count(batch.task_count, "task")}`],
                        ["End", (batch.ended_ms || batch.predicted_end_ms) && <End batch={batch} />],
                        ["Kept until", batch.expires_ms && time(batch.expires_ms, nowMs())],
                    ]} />
                    <Tasks name={name} batch={batch} showsAll={show ? show === "all" : batch.task_count <= ROW_COUNT && !batch.tasks_failed} />
                </>
            )}
            <LoadState of={asked} />
        </>
    );
}

function Task({ name, index }) {
    const asked = useQuery("/v1/batches", { batch: name, task: index }, REFRESH), [task] = itemsOf(asked.answer, "batch_task");
    return (
        <>
            <h1><a href={linkTo("batches", name)}>{name}</a> task {index}</h1>
            {task && (
                <Facts facts={[
                    ["Outcome", <><State word={outcomeOf(task)} /> {task.reason}</>],
                    ["Arguments", task.args.length && <code>{argumentsOf(task)}</code>],
                    ["Node", task.node && <NodeLink name={task.node} />],
                    ["Started", task.started_ms && time(task.started_ms, nowMs())],
                ]} />
            )}
            {task?.run && task.started_ms > 0 && <Log key={task.run} job={task.job} run={task.run} name={`${name}-${index}`} outcome={outcomeOf(task)} title="Log" sizeBytes={Infinity} />}
            <LoadState of={asked} />
        </>
    );
}

export function Batches({ route: { subject, query } }) {
    if (!subject) return <List />;
    return query.task ? <Task name={subject} index={query.task} /> : <Batch name={subject} show={query.show} />;
}
