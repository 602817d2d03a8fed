// The Raft library announces each new node on a Node.js diagnostics channel, as a `Creation`. The
// probe subscribes to that channel to find the program's nodes, and to replace their ports.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type Creation, creationChannelName } from '../../raft/diagnostics.ts';
import type { DriverTrace } from '../../raft/driver/driver-ports.ts';
import type { Raft } from '../../raft/raft.ts';
import { Tracer, type TraceSink } from './tracer.ts';

/** Calls `listener` inside each `new Raft` of this thread. Returns a function that unsubscribes. */
export function onCreation(listener: (creation: Creation<Raft>) => void): () => void {
  const subscriber = (message: unknown): void => listener(message as Creation<Raft>);
  subscribe(creationChannelName, subscriber);
  return () => void unsubscribe(creationChannelName, subscriber);
}

/** Makes the node write a trace to `sink`. Any trace hooks that it already has are still called. */
export function addTracer(
  creation: Creation<Raft>,
  sink: TraceSink,
  formatPayload: (payload: Uint8Array) => string,
): void {
  const { settings, environment } = creation;
  const { ports } = environment;
  const trace = (boot: number): DriverTrace => {
    const existing = ports.trace?.(boot);
    const tracer = new Tracer(sink, settings.self, boot, formatPayload);
    tracer.started(Object.keys(settings.addresses), ports.clock.wallMs(), settings.leaseClockDrift !== null);
    return {
      onStep: (before, after, events, effects) => {
        existing?.onStep(before, after, events, effects);
        tracer.onStep(before, after, events, effects);
      },
      onDurable: (write) => {
        existing?.onDurable?.(write);
        tracer.onDurable(write);
      },
      onMessage: (event, from, to, message, id) => {
        existing?.onMessage(event, from, to, message, id);
        tracer.onMessage(event, from, to, message, id);
      },
    };
  };
  creation.environment = { ...environment, ports: { ...ports, trace } };
}
