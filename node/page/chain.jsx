// chain.jsx - the view of one run of a chain: its outcome, its graph and one step's log. Route:
// #/chain/JOB?root=&step=&run=, where JOB is any of its steps.
import { useLayoutEffect, useRef } from "preact/hooks";
import { stateOfChain, stateOfStep, useChain } from "./chain_state.js";
import { JobLink, LoadState, Section, Sentence, State, Table } from "./components.jsx";
import { Drawings } from "./graph.jsx";
import { nowMs, useNow } from "./live.js";
import { linkTo, linkToRun } from "./route.js";
import { RunOfStep } from "./run.jsx";
import { count, duration, number, shortJob, time, toneOf, worstFirst } from "./format.js";

const ROW_COUNT = 15; // a longer list of steps starts with the unsuccessful ones

const Elapsed = ({ sinceMs }) => duration(Math.max(0, useNow() - sinceMs));

function Took({ row: { outcome, started_ms, ended_ms } }) {
    if (!started_ms) return null;
    return outcome ? ended_ms >= started_ms && duration(ended_ms - started_ms) : <Elapsed sinceMs={started_ms} />;
}

const Explained = ({ word, reason }) => <><State word={word} /> {reason && reason !== word && <>· <Sentence text={reason} /></>}</>;

const Box = ({ row, ...rest }) => (
    <a class={`box ${toneOf(stateOfStep(row))} ${row.step === "run" ? "" : "absent"}`} title={[row.job, row.reason].filter(Boolean).join(": ")} {...rest}>
        <strong>{row.job}</strong>
        <div><State word={stateOfStep(row)} /> <span class="quiet"><Took row={row} /></span></div>
        <div class="quiet small">{[row.clean_up && "clean-up", row.task_count ? count(row.task_count, "task") : row.run && row.node].filter(Boolean).join(" · ")}</div>
    </a>
);

// Counts the steps by state: "2 ok, 1 failed, 3 not reached".
function summaryOf(steps) {
    const words = [...steps.values()].map(stateOfStep);
    return [...new Set(words)].map((word) => `${number(words.filter((one) => one === word).length)} ${word}`).join(", ");
}

// Returns the row that the address names, or else the one that most needs attention.
function select({ rows, steps }, { step, run }) {
    const named = rows.find((row) => run && row.run === run) ?? steps.get(step);
    return named ?? rows.filter((row) => ["run", "due"].includes(row.step)).sort(worstFirst)[0] ?? rows[0];
}

// Scrolls into view when the user changes `choice`.
function Step({ row, choice }) {
    const own = useRef(), shown = useRef(choice), hasRun = row.step === "run";
    useLayoutEffect(() => {
        if (shown.current !== choice) own.current.scrollIntoView({ block: "nearest" });
        shown.current = choice;
    }, [choice]);
    return (
        <Section title={`Step ${row.job}`} class="step" aside={hasRun && <a href={linkToRun(row)}>details of its run</a>}>
            <p ref={own}><Explained word={stateOfStep(row)} reason={row.reason} /></p>
            {hasRun && <RunOfStep row={row} />}
        </Section>
    );
}

function Details({ job, query, answer }) {
    const { chain, rows, steps } = answer, selected = select(answer, query);
    const linkOf = (row) => linkTo("chain", job, { root: query.root, step: row.job, run: row !== steps.get(row.job) && row.run });
    const edges = [...steps.values()].flatMap((row) => row.after.filter((from) => steps.has(from)).map((from) => ({ from, to: row.job })));
    const drawBox = (name, props) => <Box key={name} row={steps.get(name)} href={linkOf(steps.get(name))} {...props} />;
    return (
        <div class="chain">
            <h1>Chain run of <JobLink job={chain.job} /> <span class="quiet tight">{time(chain.triggered_ms, nowMs())}</span></h1>
            <p class="outcome"><Explained word={stateOfChain(chain)} reason={chain.reason} /></p>
            <p class="quiet">
                {count(steps.size, "step")}: {summaryOf(steps)}{chain.started_ms > 0 && <> · <Took row={chain} /></>}
                {chain.run && <> · <code>{chain.run.slice(0, 8)}</code></>}
            </p>
            <Drawings components={[{ names: [...steps.keys()], edges }]} around={selected.job} drawBox={drawBox} />
            <div class="columns">
                <Step row={selected} choice={`${query.step} ${query.run}`} />
                <Section title="Steps" aside={rows.length > ROW_COUNT && "unsuccessful ones first"}>
                    <Table rows={rows.length > ROW_COUNT ? [...rows].sort(worstFirst) : rows} limit={ROW_COUNT} columns={[
                        ["Step", (row) => <a href={linkOf(row)} aria-current={row === selected ? "true" : undefined}>{row.job}</a>, "name"],
                        ["State", (row) => <span class="quiet"><Explained word={stateOfStep(row)} reason={row.reason} /></span>],
                        ["Duration", (row) => <Took row={row} />, "amount"],
                    ]} />
                </Section>
            </div>
        </div>
    );
}

function ChainRun({ job, query }) {
    const asked = useChain(job, query.root);
    return (
        <>
            {asked.answer ? <Details job={job} query={query} answer={asked.answer} /> : <h1>Chain run of <JobLink job={job} /></h1>}
            <LoadState of={asked} />
        </>
    );
}

export const Chain = ({ route: { subject, query } }) => <ChainRun key={query.root} job={shortJob(subject)} query={query} />;
