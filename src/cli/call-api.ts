import type { Context } from '../runner/progress.ts';
import { progressPrinter } from './print-progress.ts';
import { Terminal, withInterrupt } from './terminal.ts';

/**
 * Calls the API with signal handlers installed, and prints its progress and its result. Resolves to
 * the exit status.
 */
export async function callAndPrint<Result extends { readonly status: number }>(
  json: boolean | undefined,
  call: (context: Context) => Promise<Result>,
  print: (terminal: Terminal, result: Result) => void,
  toJson: (result: Result) => unknown = (result) => result,
): Promise<number> {
  const terminal = new Terminal();
  const emit = progressPrinter(terminal, json === true);
  const result = await withInterrupt(terminal, (interrupt) => call({ interrupt, emit }));
  terminal.setStatus('');
  if (json) {
    terminal.printJson(toJson(result));
  } else {
    print(terminal, result);
  }
  return result.status;
}
