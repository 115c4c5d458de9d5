// chain_grid.jsx - the chain runs of a job, with one row per chain run and one column per step.
import { useLayoutEffect, useState } from "preact/hooks";
import { stateOfChain, stateOfStep, useChain } from "./chain_state.js";
import { LoadState, Section, Sentence, State, useWidth } from "./components.jsx";
import { nowMs } from "./live.js";
import { linkTo } from "./route.js";
import { SIGNS, count, duration, time, toneOf } from "./format.js";

const ROW_COUNT = 8; // each row takes one request
const LABELS_PX = 600, WIDE_CELL_PX = 90;

function Cell({ row, link }) {
    if (!row) return <td />;
    const word = stateOfStep(row), tone = toneOf(word);
    const took = row.started_ms > 0 && row.ended_ms >= row.started_ms && duration(row.ended_ms - row.started_ms);
    const title = [`${row.job}: ${word}`, took, row.reason].filter(Boolean).join(", ");
    return <td><a class={tone} href={link} title={title} aria-label={title} tabIndex={-1}>{SIGNS[tone]}<span> {took || word}</span></a></td>;
}

function Row({ job, run: { root, triggered_ms }, names, onLoad }) {
    const asked = useChain(job, root), { chain, steps } = asked.answer ?? {};
    useLayoutEffect(() => onLoad(root, asked), [asked]);
    return (
        <tr>
            <th scope="row">
                <div>
                    <a href={linkTo("chain", job, { root })}>{time(chain?.triggered_ms ?? triggered_ms, nowMs())}</a>
                    {(chain || asked.error) && <State word={chain ? stateOfChain(chain) : "unknown"} />}
                    <span class="quiet wide" title={chain?.reason}><Sentence text={chain?.reason ?? ""} /></span>
                </div>
            </th>
            {names.map((step) => <Cell row={steps?.get(step)} link={linkTo("chain", job, { root, step })} />)}
        </tr>
    );
}

// Returns the steps of all answers, in the order of the longest: a chain run may begin in the middle.
const namesOf = (answers) => [...new Set(answers.sort((a, b) => b.steps.size - a.steps.size).flatMap(({ steps }) => [...steps.keys()]))];

// Stays hidden if there is only one step, as for a job that only a join by window follows.
function Rows({ job, runs }) {
    const [frame, width] = useWidth(), [limit, setLimit] = useState(ROW_COUNT), [loaded] = useState(new Map()), [, redraw] = useState();
    const shown = runs.slice(0, limit), results = shown.flatMap(({ root }) => loaded.get(root) ?? []);
    const names = namesOf(results.flatMap(({ answer }) => answer ?? []));
    const flawed = results.find(({ answer, error }) => error || answer?.end.complete === false);
    const onLoad = (root, asked) => {
        loaded.set(root, asked);
        redraw({});
        return () => loaded.delete(root);
    };
    // In a grid that is wider than the screen, scroll to the latest failure.
    useLayoutEffect(() => {
        const cell = frame.current.querySelector("td :is(.bad, .warn)")?.parentNode;
        if (cell) frame.current.scrollLeft = cell.offsetLeft - 0.7 * width;
    }, [width, names.length, results.map(({ answer }) => answer?.chain.outcome).join()]);
    return (
        <Section title="Chain runs" hidden={names.length === 1 && !flawed} aside={names.length > 0 && count(names.length, "step")}>
            <div ref={frame} class={`chains ${names.length * WIDE_CELL_PX > width - LABELS_PX ? "dense" : ""}`}>
                <table>
                    <thead><tr><th scope="col">Began</th>{names.map((name) => <th scope="col" title={name}><span>{name}</span></th>)}</tr></thead>
                    <tbody>{shown.map((run) => <Row key={run.root} job={job} run={run} names={names} onLoad={onLoad} />)}</tbody>
                </table>
            </div>
            {runs.length > limit && <button class="link" onClick={() => setLimit(limit + ROW_COUNT)}>show older chain runs</button>}
            {flawed && <LoadState of={flawed} />}
        </Section>
    );
}

// `runs` are those of the job, newest first.
export function ChainGrid({ job, runs }) {
    const byRoot = new Map(runs.filter(({ root }) => root).map((run) => [run.root, run]));
    return byRoot.size > 0 && <Rows job={job} runs={[...byRoot.values()]} />;
}
