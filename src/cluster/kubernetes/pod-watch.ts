import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { loadScaledDeadline } from '../../base/real/load-scaling.ts';
import { tryParseJson } from '../../base/value-checks.ts';
import { endCall, type Kubectl } from './kubectl.ts';
import type { PodObject } from './pod-object.ts';

/**
 * The API server ends each watch after this time. So a broken connection is noticed, and kubectl
 * does not outlive a killed controller for long.
 */
const watchTimeoutS = 20;
/** With their backoff, this many attempts outlast a 30 s restart of the API server. */
const maxFailures = 6;
const backoffPerFailureMs = 2000;
const relistDelayMs = 100;

/** The current state of the pods in a namespace. It may skip intermediate states. */
export class PodWatch {
  readonly listeners: (() => void)[] = [];
  readonly #kubectl: Kubectl;
  readonly #path: string;
  #pods = new Map<string, PodObject>();
  #closeError: ChaosError | null = null;
  #endWatch = (): void => undefined;

  constructor(kubectl: Kubectl) {
    this.#kubectl = kubectl;
    this.#path = `/api/v1/namespaces/${kubectl.namespace}/pods`;
  }

  get pods(): ReadonlyMap<string, PodObject> {
    return this.#pods;
  }

  /** Resolves once the pods have been listed. */
  async start(): Promise<void> {
    void this.#follow(await this.#list());
  }

  /**
   * Resolves to whether `isReached` became true in time. Rejects if the watch is closed or has lost
   * the API server.
   */
  async until(isReached: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
    for (const deadline = loadScaledDeadline(timeoutMs); ; await sleep(50)) {
      this.throwIfClosed();
      if (await isReached()) {
        return true;
      }
      if (deadline.isExpired()) {
        return false;
      }
    }
  }

  throwIfClosed(): void {
    if (this.#closeError !== null) {
      throw this.#closeError;
    }
  }

  close(): void {
    this.#closeError ??= new ChaosError('stopped', 'the cluster has been stopped');
    this.#endWatch();
  }

  /** Whenever a watch ends, lists the pods again and starts the next. Backs off after failures. */
  async #follow(firstVersion: string): Promise<void> {
    await this.#watch(firstVersion);
    let failures = 0;
    while (this.#closeError === null) {
      try {
        await this.#watch(await this.#list());
        failures = 0;
      } catch (error) {
        failures++;
        if (failures === maxFailures) {
          this.#closeError ??= asChaosError(error, 'watching pods');
        }
      }
      await sleep(relistDelayMs + failures * backoffPerFailureMs);
    }
  }

  /** Resolves to the list's resource version. */
  async #list(): Promise<string> {
    const response = await this.#kubectl.run(['get', `--raw=${this.#path}`]);
    const { items, metadata } = JSON.parse(response) as { items: PodObject[]; metadata: { resourceVersion: string } };
    this.#pods = new Map(items.map((pod) => [pod.metadata.name, pod]));
    this.#notify();
    return metadata.resourceVersion;
  }

  /** Applies the changes after a resource version. Resolves when the watch ends, for any reason. */
  async #watch(version: string): Promise<void> {
    if (this.#closeError !== null) {
      return;
    }
    const query = `watch=true&resourceVersion=${version}&timeoutSeconds=${watchTimeoutS}`;
    const child = this.#kubectl.spawn(['get', `--raw=${this.#path}?${query}`]);
    this.#endWatch = () => endCall(child);
    // If the server has not ended the watch soon after its timeout, the connection is broken.
    const timer = setTimeout(this.#endWatch, 1000 * (watchTimeoutS + 5));

    createInterface({ input: child.stdout }).on('line', (line) => {
      const event = tryParseJson(line) as { type: string; object: PodObject } | null;
      if (!event || event.type === 'ERROR') {
        return;
      }
      if (event.type === 'DELETED') {
        this.#pods.delete(event.object.metadata.name);
      } else {
        this.#pods.set(event.object.metadata.name, event.object);
      }
      this.#notify();
    });

    await new Promise((resolve) => child.on('close', resolve));
    clearTimeout(timer);
  }

  #notify(): void {
    if (this.#closeError === null) {
      for (const listener of this.listeners) {
        listener();
      }
    }
  }
}
