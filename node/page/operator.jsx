// operator.jsx - actions that need an operator's key, which only `katydid web` holds (node/cli/commands/history/web_signing.h).
import { useLayoutEffect, useState } from "preact/hooks";
import { ask } from "./api.js";
import { useQuery } from "./live.js";
import { Sentence } from "./components.jsx";
import { go } from "./route.js";

// Returns the operator's status, { isServed, canSign, operator, default_user, is_sealed, problem }, or undefined while it is loading.
export function useOperator() {
    const { answer } = useQuery("/person/me", {}, { everyMs: 600000 });
    return answer && { ...answer, isServed: !answer.is_agent, canSign: !answer.problem };
}

export const ReadOnly = ({ session, command }) => session && (
    <p class="quiet read-only"><Sentence text={`Read-only: ${session.problem}. Or run \`${command}\`.`} /></p>
);

let forwarded = {}; // the state that the next useSigning starts with

// Returns the signing state and sign(action, body, successMessage, next). If given, next(result) is called on success and
// returns the link of the view that shows the message instead. Only one request runs at a time.
export function useSigning() {
    const [state, setState] = useState(forwarded);
    useLayoutEffect(() => {
        forwarded = {};
    }, []);
    async function sign(action, body, message, next) {
        if (state.isBusy) return;
        setState({ isBusy: true });
        const view = location.hash; // a user who moves on meanwhile is not pulled back
        try {
            const { done, said } = await ask(`/person/${action}`, {}, { body });
            const link = next?.(done), outcome = { done: `${message}\n${withoutFileName(said)}`.trim() };
            if (!link || location.hash !== view) return setState(outcome);
            forwarded = outcome;
            go(link);
        } catch (error) {
            setState({ error });
        }
    }
    return { ...state, sign };
}

// Rewrites the messages of a command that has read the job file from its standard input.
export const withoutFileName = (said) => said.replace(/^stdin:(\d+):\d+:/gm, "line $1:").replace(/^stdin: /gm, "");

// A button for an action that cannot be undone. It asks first, and a double click does not confirm.
export function Confirm({ label, question, onConfirm }) {
    const [isAsking, setAsking] = useState(false);
    return (
        <>
            <button aria-expanded={isAsking} onClick={() => setAsking(!isAsking)}>{label}…</button>
            {isAsking && (
                <div class="note bad confirm" role="alert">
                    <span>{question}</span>
                    <button class="danger" onClick={() => [setAsking(false), onConfirm()]}>{label}</button>
                    <button onClick={() => setAsking(false)}>Keep</button>
                </div>
            )}
        </>
    );
}

export const Outcome = ({ of: { isBusy, done, error } }) => (
    <div role="status">
        {isBusy && <p class="note waiting">Signing. If your key has a passphrase, enter it in the terminal that runs <code>katydid web</code>.</p>}
        {done && <p class="note good lines"><Sentence text={done} /></p>}
        {error && <p class="note bad lines"><Sentence text={error.status ? error.message : "The node is not responding; the change may or may not have been applied."} /></p>}
    </div>
);
