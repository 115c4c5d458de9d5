// param_fields.jsx - the fields for a job's parameters in the form of a manual run.

// `typed` is a Map from names to the values that the user has entered.
const valueOf = (param, typed) => typed.get(param.name) ?? param.default;

// Returns the field `params` of the request. It has every value that the form shows, because a later step may have
// another default. A field cannot show a default of several lines, so that is left out.
export const paramLines = (params, typed) =>
    params.map((param) => `${param.name}=${valueOf(param, typed)}`).filter((line) => !line.includes("\n")).join("\n") || undefined;

export const ParamFields = ({ params, typed, onChange }) => params.map((param) => {
    const field = { name: `param-${param.name}`, value: valueOf(param, typed), onInput: ({ target }) => onChange(new Map(typed).set(param.name, target.value)) };
    return (
        <label key={param.name}>
            <span>{param.name}{param.description && `: ${param.description}`}</span>
            {param.values.length
                ? <select {...field}>{param.values.map((value) => <option key={value} value={value}>{value}</option>)}</select>
                : <input {...field} spellcheck={false} autocapitalize="off" />}
        </label>
    );
});
