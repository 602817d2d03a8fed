import { isRecord } from '../../base/value-checks.ts';
import type { AnomalyFocus, ExplanationStep } from '../../system/explanation.ts';
import type { TracedEvent, TraceExplainer, TraceObserver } from '../../system/observer.ts';
import { FileCallExplainer, type TracedFileCall } from './file-explainer.ts';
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
  explain: (focus, nodes, _isExact, onStep) => new TrafficExplainer(focus, nodes, onStep),
};

/** A message that has not arrived yet. */
interface InFlightMessage {
  readonly timeNs: number;
  readonly message: TracedMessage;
}

class TrafficExplainer implements TraceExplainer {
  readonly #keys: readonly string[];
  readonly #nodes: readonly string[];
  readonly #onStep: (step: ExplanationStep) => void;
  readonly #files: FileCallExplainer;
  /** In-flight messages, keyed by the connection's two endpoints. */
  readonly #inFlight = new Map<string, InFlightMessage[]>();
  /**
   * The connections whose latest request mentions a key involved in the anomaly. The response to such a request is relevant too, even if it does not
   * repeat the key. Each connection is identified by its two endpoints.
   */
  readonly #relevantConnections = new Set<string>();

  constructor(
    { anomaly, operations }: AnomalyFocus,
    nodes: readonly string[],
    onStep: (step: ExplanationStep) => void,
  ) {
    const element = anomaly.details?.['element'];
    const keys = operations.flatMap(({ invocation: { key } }) =>
      key === undefined || key === null ? [] : [String(key)],
    );
    // If the anomaly is about one element of a collection, look for messages that mention that element. The operations' keys would match every
    // message about the whole collection.
    this.#keys = typeof element === 'string' ? [element] : keys;
    this.#nodes = nodes;
    this.#onStep = onStep;
    // A node that crashes, especially at startup, has often read a corrupt file.
    const suspectNodes = anomaly.kind === 'node-crash' ? (anomaly.nodes ?? []) : [];
    this.#files = new FileCallExplainer((text) => this.#keys.some((key) => containsWord(text, key)), suspectNodes);
  }

  addEvent(timeNs: number, event: TracedEvent): void {
    const message = event as TracedMessage | TracedFileCall;
    if (message.what === 'file') {
      const step = this.#files.explain(timeNs, message);
      if (step !== null) this.#onStep(step);
      return;
    }
    const connection = `${message.from} ${message.to}`;
    const sent = this.#inFlight.get(connection) ?? [];
    if (this.#keys.some((key) => containsWord(message.text, key))) this.#relevantConnections.add(connection);
    else this.#relevantConnections.delete(connection);
    if (message.what === 'sent') this.#inFlight.set(connection, [...sent, { timeNs, message }]);
    else this.#addStep(message, timeNs, sent.shift()?.timeNs ?? timeNs);
  }

  describeConflict(): string {
    return '';
  }

  finish(): void {
    for (const { timeNs, message } of [...this.#inFlight.values()].flat()) this.#addStep(message, null, timeNs);
  }

  /**
   * Adds a message to the report's timeline of events leading up to the anomaly. `timeNs` is the arrival time, or null if the message did not arrive
   * before the anomaly.
   */
  #addStep({ from, to, text }: TracedMessage, timeNs: number | null, sentNs: number): void {
    const [sender = '', receiver = ''] = [from, to].map((endpoint) => endpoint.replace(/:\d+$/, ''));
    // Omit messages to and from clients, because the timeline already shows the clients' operations.
    if (!this.#nodes.includes(sender) || !this.#nodes.includes(receiver)) return;
    const isResponse = /^(?:\d|OK|ERROR)\b/.test(text);
    const hasKey = this.#keys.some((key) => containsWord(text, key));
    const isCited = hasKey || (isResponse && this.#relevantConnections.has(`${to} ${from}`));
    this.#onStep({
      timeNs: timeNs ?? sentNs,
      sentNs,
      from: sender,
      nodes: [receiver],
      isCited,
      kind: timeNs === null ? 'lost' : 'message',
      text: `${sender} ${isResponse ? 'responds to' : 'sends'} ${receiver} ${text}${timeNs === null ? ' (not delivered)' : ''}`,
      priority: isCited ? 2 : isResponse ? 6 : 4,
    });
  }
}

/** Whether `text` contains `key` as a whole word, rather than as part of a longer key. */
function containsWord(text: string, key: string): boolean {
  const isInsideWord = (index: number): boolean =>
    /\w/.test(text.charAt(index - 1)) || /\w/.test(text.charAt(index + key.length));
  for (let index = text.indexOf(key); index >= 0; index = text.indexOf(key, index + 1))
    if (!isInsideWord(index)) return true;
  return false;
}
