/** The maximum length of a command or reply in a trace, in characters. */
const longestText = 200;

/** The maximum length of a single argument in a trace, in characters. Arguments such as scripts can be long. */
const longestArgument = 60;

/** A Redis protocol value rendered as text, and the offset just past it. */
interface ParsedValue {
  readonly text: string;
  readonly end: number;
}

/** Reads one direction of a Redis connection and summarizes each command or reply. */
export class RedisTraffic {
  readonly #tell: (text: string) => void;
  readonly #isClient: boolean;
  #bytes: Buffer = Buffer.alloc(0);

  /** Returns a reader if a connection's first bytes look like the Redis protocol, or null otherwise. */
  static recognize(bytes: Buffer, tell: (text: string) => void): RedisTraffic | null {
    const beginning = bytes.toString('latin1', 0, longestText);
    // An array that starts with `server` is the reply to `HELLO`, not a command.
    const isClient = /^\*\d+\r\n\$\d+\r\n(?!server\r)[a-z]/i.test(beginning);
    return isClient || /^[-+:$*%_#,][^\r\n]*\r\n/.test(beginning) ? new RedisTraffic(isClient, tell) : null;
  }

  private constructor(isClient: boolean, tell: (text: string) => void) {
    this.#isClient = isClient;
    this.#tell = tell;
  }

  take(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    for (;;) {
      const value = parsed(this.#bytes, 0);
      if (value === null) return;
      this.#bytes = this.#bytes.subarray(value.end);
      const text = this.#isClient ? value.text.slice(1, -1) : `OK ${value.text}`.replace(/^OK (?=OK$|ERROR)/, '');
      this.#tell(text.slice(0, longestText));
    }
  }
}

/** Parses the value at offset `from`. Returns null if the value is incomplete. */
function parsed(bytes: Buffer, from: number): ParsedValue | null {
  const lineEnd = bytes.indexOf('\r\n', from);
  if (lineEnd < 0) return null;
  const kind = bytes.toString('latin1', from, from + 1);
  const line = bytes.toString('utf8', from + 1, lineEnd);
  const end = lineEnd + 2;
  if (kind === '-') return { text: `ERROR ${line}`, end };
  if (kind === '_' || line === '-1') return { text: 'nil', end };
  if ('$=!'.includes(kind)) {
    const length = Number(line);
    if (bytes.length < end + length + 2) return null;
    const text = bytes.toString('utf8', end, end + Math.min(length, longestArgument));
    const shown = text.replaceAll(/[^\p{L}\p{N}\p{P}\p{S}]+/gu, ' ').trim();
    return { text: length > longestArgument ? `${shown}...` : shown, end: end + length + 2 };
  }
  if (!'*~>%'.includes(kind)) return { text: line, end };
  const parts: string[] = [];
  let at = end;
  for (let left = Number(line) * (kind === '%' ? 2 : 1); left > 0; left--) {
    const part = parsed(bytes, at);
    if (part === null) return null;
    parts.push(part.text);
    at = part.end;
  }
  return { text: `[${parts.join(' ')}]`, end: at };
}
