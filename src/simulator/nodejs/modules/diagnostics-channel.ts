import diagnostics, { type Channel, type TracingChannelCollection } from 'node:diagnostics_channel';
import { isCurrentProcess } from '../current.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';

type Name = string | symbol;
type Subscriber = (message: unknown, name: Name) => void;

const tracingEvents = ['start', 'end', 'asyncStart', 'asyncEnd', 'error'];

/** A version of `node:diagnostics_channel` whose channels belong to one process. */
export function createDiagnosticsChannelModule(simProcess: SimProcess): ModuleExports {
  const channels = new Map<Name, Channel>();
  const channel = (name: Name): Channel => channels.getOrInsertComputed(name, () => createChannel(simProcess, name));
  const channelsOf = (name: string) =>
    Object.fromEntries(tracingEvents.map((event) => [event, channel(`tracing:${name}:${event}`)]));

  return overrideModule(diagnostics, {
    channel,
    hasSubscribers: (name: Name) => channels.get(name)?.hasSubscribers ?? false,
    subscribe: (name: Name, subscriber: Subscriber) => channel(name).subscribe(subscriber),
    unsubscribe: (name: Name, subscriber: Subscriber) => channel(name).unsubscribe(subscriber),
    tracingChannel: (from: unknown) =>
      diagnostics.tracingChannel(
        (typeof from === 'string' ? channelsOf(from) : from) as TracingChannelCollection<object, object>,
      ),
  });
}

/**
 * Creates a channel that is private to one process. Node's own code, such as its HTTP server,
 * publishes on the global channel of the same name. Its messages are forwarded to the private
 * channel whenever this process is the one running. Forwarding starts only with the first
 * subscription, so that Node can still skip channels without subscribers.
 */
function createChannel(simProcess: SimProcess, name: Name): Channel {
  const shared = diagnostics.channel(name);
  const own = diagnostics.channel(Symbol());
  const forward = (message: unknown): void => {
    if (isCurrentProcess(simProcess)) {
      own.publish(message);
    }
  };

  let isForwarding = false;
  const subscribe = (subscriber: Subscriber): void => {
    if (!isForwarding && !simProcess.isDead) {
      isForwarding = true;
      shared.subscribe(forward);
      simProcess.machine.eventLoop.onEnd(() => shared.unsubscribe(forward));
    }
    // Look up the method on each call, because Node changes a channel's prototype when it gets a
    // subscriber.
    (Object.getPrototypeOf(own) as Channel).subscribe.call(own, subscriber);
  };
  return Object.assign(own, { name, subscribe });
}
