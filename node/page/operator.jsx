// operator.jsx - actions that need an operator's key, which only `katydid web` holds (node/cli/commands/history/web_signing.h).
import { useState } from "preact/hooks";
import { ask } from "./api.js";
import { useQuery } from "./live.js";
import { Sentence } from "./components.jsx";

// Returns the operator's status, { isServed, canSign, operator, is_sealed, problem }, or undefined while it is loading.
export function useOperator() {
    const { answer } = useQuery("/person/me", {}, { everyMs: 600000 });
    return answer && { ...answer, isServed: !answer.is_agent, canSign: !answer.problem };
}

export const ReadOnly = ({ session, command }) => session && (
    <p class="quiet read-only"><Sentence text={`Read-only: ${session.problem}. Or run \`${command}\`.`} /></p>
);

// Returns the signing state and sign(action, body, successMessage), which resolves to true on success. Only one request
// runs at a time.
export function useSigning() {
    const [state, setState] = useState({});
    async function sign(action, body, done) {
        if (state.isBusy) return false;
        setState({ isBusy: true });
        try {
            const { said } = await ask(`/person/${action}`, {}, { body });
            setState({ done: `${done} ${said ?? ""}` });
            return true;
        } catch (error) {
            setState({ error });
            return false;
        }
    }
    return { ...state, sign };
}

export const Outcome = ({ of: { isBusy, done, error } }) => (
    <div role="status">
        {isBusy && <p class="note waiting">Signing. If your key has a passphrase, enter it in the terminal that runs <code>katydid web</code>.</p>}
        {done && <p class="note good"><Sentence text={done} /></p>}
        {error && <p class="note bad lines"><Sentence text={error.status ? error.message : "The node is not responding; the change may or may not have been applied."} /></p>}
    </div>
);
