// The replicated state is a `list` of messages and, from the first write on, a map of `registers`.
// A command is `{ message }`, `{ write: { key, value } }` or `{ cas: { key, from, to } }`.

export const initialState = { list: [] };

export function copyState({ list, registers }) {
  return { list: [...list], registers: registers && { ...registers } };
}

/** Returns the result for the client. No-ops and configurations change nothing. */
export function applyCommand(state, { message, write, cas }) {
  if (message !== undefined) {
    state.list.push(message);
    return state.list.length;
  }
  if (write !== undefined) {
    state.registers ??= {};
    state.registers[write.key] = write.value;
  } else if (cas !== undefined) {
    const value = state.registers?.[cas.key];
    if (value !== cas.from) {
      return value === undefined ? 'absent' : 'differs';
    }
    state.registers[cas.key] = cas.to;
  }
  return null;
}

export function describeCommand({ message, write, cas }) {
  return message ?? JSON.stringify(write ?? cas);
}
