// The replicated state is a list of messages and a map of registers.

export const initialState = { messages: [], registers: {} };

/** Changes the state, and returns the result for the client. */
export function applyCommand({ messages, registers }, command) {
  switch (command.type) {
    case 'broadcast':
      messages.push(command.message);
      return messages.length;
    case 'write':
      registers[command.key] = command.value;
      return null;
    case 'cas':
      if (registers[command.key] !== command.from) {
        return command.key in registers ? 'differs' : 'absent';
      }
      registers[command.key] = command.to;
      return null;
    case 'no-op':
      return null;
  }
}
