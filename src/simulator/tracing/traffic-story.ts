import { isRecord } from '../../base/value-checks.ts';
import type { TracedEvent, TraceObserver, TraceStory } from '../../system/observer.ts';
import type { Focus, StoryStep } from '../../system/story.ts';
import { FileStory, type TracedFileCall } from './file-story.ts';
import type { TracedMessage } from './traffic.ts';

/** Shows the messages that simulated programs exchanged before an anomaly, and what they did to their files. */
export const trafficObserver: TraceObserver = {
  parse: (line) => {
    try {
      const message: unknown = JSON.parse(line);
      return isRecord(message) && typeof message['time'] === 'number' ? (message as unknown as TracedEvent) : null;
    } catch {
      return null;
    }
  },
  explain: (focus, nodes, _isExact, tell) => new TrafficStory(focus, nodes, tell),
};

/** A message that has not arrived yet. */
interface Sent {
  readonly timeNs: number;
  readonly message: TracedMessage;
}

class TrafficStory implements TraceStory {
  readonly #keys: readonly string[];
  readonly #nodes: readonly string[];
  readonly #tell: (step: StoryStep) => void;
  readonly #files: FileStory;
  /** In-flight messages, keyed by the connection's two endpoints. */
  readonly #sent = new Map<string, Sent[]>();
  /**
   * The connections whose latest request mentions a key involved in the anomaly. The response to such a request is relevant too, even if it does not
   * repeat the key. Each connection is identified by its two endpoints.
   */
  readonly #cited = new Set<string>();

  constructor({ anomaly, operations }: Focus, nodes: readonly string[], tell: (step: StoryStep) => void) {
    const element = anomaly.details?.['element'];
    const keys = operations.flatMap(({ invocation: { key } }) =>
      key === undefined || key === null ? [] : [String(key)],
    );
    // If the anomaly is about one element of a collection, look for messages that mention that element. The operations' keys would match every
    // message about the whole collection.
    this.#keys = typeof element === 'string' ? [element] : keys;
    this.#nodes = nodes;
    this.#tell = tell;
    // A node that crashes, above all at its start, has often met a damaged file.
    const suspects = anomaly.kind === 'node-crash' ? (anomaly.nodes ?? []) : [];
    this.#files = new FileStory((text) => this.#keys.some((key) => names(text, key)), suspects);
  }

  take(timeNs: number, event: TracedEvent): void {
    const message = event as TracedMessage | TracedFileCall;
    if (message.what === 'file') {
      const step = this.#files.stepOf(timeNs, message);
      if (step !== null) this.#tell(step);
      return;
    }
    const connection = `${message.from} ${message.to}`;
    const sent = this.#sent.get(connection) ?? [];
    if (this.#keys.some((key) => names(message.text, key))) this.#cited.add(connection);
    else this.#cited.delete(connection);
    if (message.what === 'sent') this.#sent.set(connection, [...sent, { timeNs, message }]);
    else this.#told(message, timeNs, sent.shift()?.timeNs ?? timeNs);
  }

  objectionTo(): string {
    return '';
  }

  finish(): void {
    for (const { timeNs, message } of [...this.#sent.values()].flat()) this.#told(message, null, timeNs);
  }

  /**
   * Adds a message to the report's timeline of events leading up to the anomaly. `timeNs` is the arrival time, or null if the message did not arrive
   * before the anomaly.
   */
  #told({ from, to, text }: TracedMessage, timeNs: number | null, sentNs: number): void {
    const [sender = '', receiver = ''] = [from, to].map((place) => place.replace(/:\d+$/, ''));
    // Omit messages to and from clients, because the timeline already shows the clients' operations.
    if (!this.#nodes.includes(sender) || !this.#nodes.includes(receiver)) return;
    const isAnswer = /^(?:\d|OK|ERROR)\b/.test(text);
    const hasKey = this.#keys.some((key) => names(text, key));
    const isCited = hasKey || (isAnswer && this.#cited.has(`${to} ${from}`));
    this.#tell({
      ...{ timeNs: timeNs ?? sentNs, sentNs, from: sender, nodes: [receiver], isCited },
      kind: timeNs === null ? 'lost' : 'message',
      words: `${sender} ${isAnswer ? 'answers' : 'sends'} ${receiver} ${text}${timeNs === null ? ', which does not arrive' : ''}`,
      weight: isCited ? 2 : isAnswer ? 6 : 4,
    });
  }
}

/** Whether `text` contains `key` as a whole word, rather than as part of a longer key. */
function names(text: string, key: string): boolean {
  const isWithin = (place: number): boolean =>
    /\w/.test(text.charAt(place - 1)) || /\w/.test(text.charAt(place + key.length));
  for (let place = text.indexOf(key); place >= 0; place = text.indexOf(key, place + 1))
    if (!isWithin(place)) return true;
  return false;
}
