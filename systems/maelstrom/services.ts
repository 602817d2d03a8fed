import { isDeepStrictEqual } from 'node:util';

/** The body of a message. */
export type Body = Readonly<Record<string, unknown>>;

/**
 * Maelstrom's services. Each store is linearizable, which `seq-kv` and `lww-kv` allow but do not
 * promise.
 */
export class Services {
  readonly #values = new Map<string, unknown>();
  #timestamp = 0;

  /** Performs a request to a service, such as `lin-kv`, and returns the response. */
  handle(service: string, { type, key, value, from, to, create_if_not_exists: mayCreate }: Body): Body {
    const unsupported = { type: 'error', code: 10, text: `${service} does not support ${type}` };
    if (service === 'lin-tso') {
      return type === 'ts' ? { type: 'ts_ok', ts: this.#timestamp++ } : unsupported;
    }
    const slot = JSON.stringify([service, key]);
    const exists = this.#values.has(slot);
    const current = this.#values.get(slot);
    const missing = { type: 'error', code: 20, text: 'key does not exist' };
    switch (type) {
      case 'read':
        return exists ? { type: 'read_ok', value: current } : missing;
      case 'write':
        this.#values.set(slot, value);
        return { type: 'write_ok' };
      case 'cas':
        if (!exists && mayCreate !== true) {
          return missing;
        }
        if (exists && !isDeepStrictEqual(current, from)) {
          return { type: 'error', code: 22, text: `the value is not ${JSON.stringify(from)}` };
        }
        this.#values.set(slot, to);
        return { type: 'cas_ok' };
      default:
        return unsupported;
    }
  }
}
