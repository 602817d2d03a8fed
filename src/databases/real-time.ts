import type { SimulatedMachine } from '../system/definition.ts';

/** Pauses virtual time while running work that takes real time. */
export function inRealTime<Value>(
  { clock, eventLoop }: Pick<SimulatedMachine, 'clock' | 'eventLoop'>,
  work: () => Promise<Value>,
): Promise<Value> {
  return clock.promise((resolve, reject) => {
    const goOn = eventLoop.hold();
    const settle = (outcome: () => void): void => {
      clock.setTimer(0, outcome);
      goOn();
    };
    work().then(
      (value) => settle(() => resolve(value)),
      (error: unknown) => settle(() => reject(error)),
    );
  });
}
