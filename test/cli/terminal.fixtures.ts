import { runInProcess } from './command-line.ts';

export const cli = (args: string, environment = {}) => runInProcess(args.split(' '), { COLUMNS: '', ...environment });
export const linesOf = (text: string): string[] => text.trimEnd().split('\n');

export const widerThan = (columns: number, text: string): string[] =>
  linesOf(text).filter((line) => line.length > columns && !/^ {2}(reproduce|report|history):/.test(line));

export const lostAck = 'run --backend sim --bug lost-ack --nodes 3 --time-limit 3 --rate 30 --seed 1';
export const partition = '--nemesis partition:shape=isolate-leader:at=1:for=1.5';
