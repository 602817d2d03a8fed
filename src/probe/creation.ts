// The probe gets at a node through the diagnostics channel on which the library publishes it.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type Creation, creationChannelName } from '../raft/diagnostics.ts';
import type { DriverTrace } from '../raft/driver/driver-ports.ts';
import type { Raft } from '../raft/raft.ts';
import { Tracer, type TraceSink } from './tracer.ts';

/** Calls `listener` inside each `new Raft` of this thread. Returns a function that stops that. */
export function onCreation(listener: (creation: Creation<Raft>) => void): () => void {
  const subscriber = (message: unknown): void => listener(message as Creation<Raft>);
  subscribe(creationChannelName, subscriber);
  return () => void unsubscribe(creationChannelName, subscriber);
}

/** Makes the node write a trace. An observer that it already has is still called. */
export function addTracer(
  creation: Creation<Raft>,
  sink: TraceSink,
  formatPayload: (payload: Uint8Array) => string,
): void {
  const { settings, environment } = creation;
  const { ports } = environment;
  const trace = (boot: number): DriverTrace => {
    const observer = ports.trace?.(boot);
    const tracer = new Tracer(sink, settings.self, boot, formatPayload);
    tracer.started(Object.keys(settings.addresses), ports.clock.wallMs(), settings.leaseClockDrift !== null);
    return {
      onStep: (before, after, events, effects) => {
        observer?.onStep(before, after, events, effects);
        tracer.onStep(before, after, events, effects);
      },
      onDurable: (write) => {
        observer?.onDurable?.(write);
        tracer.onDurable(write);
      },
      onMessage: (event, from, to, message, id) => {
        observer?.onMessage(event, from, to, message, id);
        tracer.onMessage(event, from, to, message, id);
      },
    };
  };
  creation.environment = { ...environment, ports: { ...ports, trace } };
}
