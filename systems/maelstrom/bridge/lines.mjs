import { StringDecoder } from 'node:string_decoder';

/**
 * Calls `onLine` with each line of a stream. An unfinished last line, as a killed process leaves
 * it, is dropped.
 */
export function eachLine(stream, onLine) {
  const decoder = new StringDecoder();
  let rest = '';
  stream.on('data', (bytes) => {
    const lines = decoder.write(bytes).split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop();
    for (const line of lines) {
      onLine(line);
    }
  });
}

/**
 * Wraps each number that JavaScript would change, such as a 64-bit id or `1.0`, as
 * `{"$number":"1.0"}`.
 */
export function protectNumbers(json) {
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
    token.startsWith('"') || String(Number(token)) === token ? token : `{"$number":"${token}"}`,
  );
}

export function restoreNumbers(json) {
  return json.replace(/\{"\$number":"([^"]+)"\}/g, '$1');
}

/**
 * The most that waits for one receiver. Only a receiver that has stopped reading gets that far
 * behind.
 */
const maxQueuedBytes = 64 * 2 ** 20;
const overloaded = new WeakSet();

/** Writes a line, unless the receiver is too far behind. Returns whether it did. */
export function writeLine(stream, line, receiver) {
  if (stream.writableLength < maxQueuedBytes) {
    stream.write(`${line}\n`);
    return true;
  }
  if (!overloaded.has(stream)) {
    log(`${receiver} is ${maxQueuedBytes} bytes behind, so messages to it are dropped`);
  }
  overloaded.add(stream);
  return false;
}

export function log(text) {
  process.stderr.write(`bridge: ${text}\n`);
}
