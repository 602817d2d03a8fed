// Writes one history of a register in every format, and in the ways in which people save files.

/** A call that has returned. Calls of one process do not overlap, and all times differ. */
export interface Call {
  readonly process: number;
  readonly f: 'write' | 'read';
  readonly value: number;
  readonly start: number;
  readonly end: number;
}

function eventsOf(calls: readonly Call[]) {
  return calls
    .flatMap(({ process, f, value, start, end }) => [
      { process, type: 'invoke', f, value: f === 'read' ? null : value, time: start },
      { process, type: 'ok', f, value, time: end },
    ])
    .sort((a, b) => a.time - b.time);
}

const lines = (texts: readonly string[]) => texts.map((text) => `${text}\n`).join('');

const ednOf = (calls: readonly Call[], separator = ', ') =>
  eventsOf(calls).map(
    ({ process, type, f, value }) =>
      `{${[`:process ${process}`, `:type :${type}`, `:f :${f}`, `:value ${value ?? 'nil'}`].join(separator)}}`,
  );

const textOf = (calls: readonly Call[], prefix: string, gap = '\t') =>
  lines(
    eventsOf(calls).map(
      ({ process, type, f, value }) => prefix + [process, `:${type}`, `:${f}`, value ?? 'nil'].join(gap),
    ),
  );

const tableOf = (calls: readonly Call[], separator: string, { quote = '', end = '' } = {}) =>
  lines(
    [['process', 'f', 'value', 'start', 'end'], ...calls.map((c) => [c.process, c.f, c.value, c.start, c.end])].map(
      (cells) => cells.map((cell) => quote + cell + quote).join(separator) + end,
    ),
  );

export const layouts: Readonly<Record<string, (calls: readonly Call[]) => string>> = {
  'JSON lines of calls': (calls) => lines(calls.map((call) => JSON.stringify(call))),
  'JSON lines of events': (calls) => lines(eventsOf(calls).map((event) => JSON.stringify(event))),
  'a JSON array': (calls) => `${JSON.stringify(eventsOf(calls))}\n`,
  'indented JSON': (calls) => `${JSON.stringify(eventsOf(calls), null, 2)}\n`,
  'EDN lines': (calls) => lines(ednOf(calls)),
  'an EDN vector': (calls) => `; a history\n[${ednOf(calls, ',\n  ').join('\n ')}]\n`,
  'EDN records': (calls) => lines(ednOf(calls, ' ').map((map) => `#jepsen.history.Op${map}`)),
  'history.txt': (calls) => textOf(calls, ''),
  'aligned history.txt': (calls) => textOf(calls, ' ', '   '),
  'jepsen.log': (calls) => `INFO [main] jepsen.core: Test begins\n${textOf(calls, 'INFO [worker] jepsen.util: ')}`,
  "Porcupine's log": (calls) => textOf(calls, 'INFO  jepsen.util - '),
  CSV: (calls) => tableOf(calls, ','),
  'CSV with spaces': (calls) => tableOf(calls, ', '),
  'CSV with quotes': (calls) => tableOf(calls, ',', { quote: '"' }),
  'CSV with trailing commas': (calls) => tableOf(calls, ',', { end: ',' }),
  'CSV with a title and empty rows': (calls) => `"Results, Monday, 9:00",,,,\n,,,,\n${tableOf(calls, ',')},,,,\n`,
  'CSV with sep=': (calls) => `sep=;\n${tableOf(calls, ';')}`,
  'CSV with tabs': (calls) => tableOf(calls, '\t'),
};

export const spellings: Readonly<Record<string, (text: string) => string>> = {
  plain: (text) => text,
  CRLF: (text) => text.replaceAll('\n', '\r\n'),
  CR: (text) => text.replaceAll('\n', '\r'),
  'a byte order mark': (text) => `\ufeff${text}`,
  'blank lines': (text) => `\n${text.replaceAll('\n', '\n \n')}`,
  'trailing spaces': (text) => text.replaceAll('\n', '  \n'),
};

/** Process 10 reads 1 after process 9 has overwritten it with 2. */
export const staleRead: readonly Call[] = [
  { process: 10, f: 'write', value: 1, start: 10, end: 11 },
  { process: 9, f: 'write', value: 2, start: 12, end: 13 },
  { process: 10, f: 'read', value: 1, start: 14, end: 15 },
];
