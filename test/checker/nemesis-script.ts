import type { NewOperation, Operation, OperationType } from '../../src/history/operation.ts';

export interface StartOptions {
  readonly effective?: boolean;
  readonly leavesQuorum?: boolean;
  /** The nodes that the fault reports as affected. */
  readonly reach?: { readonly hit: readonly string[]; readonly hub?: string; readonly nodeCount: number };
}

/**
 * Builds histories with faults by hand. Only `at` advances time. A fault's nemesis is the part of
 * its name before the dash.
 */
export class NemesisScript {
  readonly history: Operation[] = [];
  #time = 0;
  #process = 0;

  /** Sets the current time, in seconds since the start of the run. */
  at(seconds: number): this {
    this.#time = seconds * 1e9;
    return this;
  }

  start(fault: string, options: StartOptions = {}): this {
    return this.beginStart(fault, options).endStart(fault, options);
  }

  beginStart(fault: string, { leavesQuorum = true, reach }: StartOptions = {}): this {
    const effect = {
      kill: { kind: 'down', by: 'kill' },
      delay: { kind: 'degraded', isSlow: true },
      duplicate: { kind: 'degraded' },
    }[nemesisOf(fault)];
    const effects = effect === undefined ? [] : [{ ...effect, nodes: reach?.hit ?? [] }];
    const value = { fault, description: `of ${fault}`, effects, leavesQuorum, ...reach, target: {} };
    this.#nemesis('invoke', `start-${nemesisOf(fault)}`, value);
    return this;
  }

  endStart(fault: string, { effective = true }: StartOptions = {}): this {
    this.#nemesis('info', `start-${nemesisOf(fault)}`, { fault, evidence: [`${fault} begins`], effective });
    return this;
  }

  stop(fault: string, effective = true): this {
    return this.beginStop(fault).endStop(fault, effective);
  }

  beginStop(fault: string): this {
    this.#nemesis('invoke', `stop-${nemesisOf(fault)}`, { fault });
    return this;
  }

  endStop(fault: string, effective = true): this {
    this.#nemesis('info', `stop-${nemesisOf(fault)}`, { fault, evidence: [`${fault} ends`], effective });
    return this;
  }

  /** Records a failed attempt to heal the fault. */
  stopInVain(fault: string): this {
    const value = { fault, evidence: [`${fault} goes on`], effective: true, stillActive: true };
    this.beginStop(fault).#nemesis('info', `stop-${nemesisOf(fault)}`, value);
    return this;
  }

  success(): this {
    return this.client('broadcast', 'ok');
  }

  client(f: string, type: OperationType, node?: string): this {
    return this.end(this.begin(f, node), type);
  }

  /** Returns the process. */
  begin(f: string, node?: string): number {
    this.record({ process: this.#process, type: 'invoke', f, ...(node === undefined ? {} : { node }) });
    return this.#process++;
  }

  end(process: number, type: OperationType): this {
    const f = this.history.find((operation) => operation.process === process)?.f ?? '';
    this.record({ process, type, f });
    return this;
  }

  record(operation: NewOperation): void {
    this.history.push({ index: this.history.length, time: this.#time, ...operation });
  }

  #nemesis(type: OperationType, f: string, value: unknown): void {
    this.record({ process: 'nemesis', type, f, value });
  }
}

function nemesisOf(fault: string): string {
  return fault.split('-')[0] ?? '';
}
