// person.jsx - what needs the key of a person, which only `katydid web` has (node/cli/commands/web_person.h).
import { useState } from "preact/hooks";
import { ask } from "./api.js";
import { useAsk } from "./live.js";
import { Sentence } from "./parts.jsx";

// { isServed, canSign, operator, is_sealed, problem }; undefined until that is known.
export function usePerson() {
    const { answer } = useAsk("/person/me", {}, { everyMs: 600000 });
    return answer && { ...answer, isServed: !answer.is_agent, canSign: !answer.problem };
}

export const ReadOnly = ({ person, command }) => person && (
    <p class="quiet read-only"><Sentence text={`Read-only: ${person.problem}. Or type \`${command}\`.`} /></p>
);

// sign(action, body, what to say when it is done) gives whether it was; one at a time.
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
        {isBusy && <p class="note waiting">Signing. If your key is sealed, its passphrase is asked for where <code>katydid web</code> runs.</p>}
        {done && <p class="note good"><Sentence text={done} /></p>}
        {error && <p class="note bad lines"><Sentence text={error.status ? error.message : "The node does not answer: it may have been signed, or not."} /></p>}
    </div>
);
