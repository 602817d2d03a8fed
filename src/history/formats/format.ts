/**
 * The supported history formats:
 *
 * - `jsonl`: one JSON object per line, as written by this package
 * - `json`: any other JSON
 * - `edn`: Jepsen's EDN
 * - `txt`: Jepsen's `history.txt` or `jepsen.log`
 * - `porcupine`: the logs from Porcupine's tests
 * - `csv`: a table
 */
export const historyFormats = ['jsonl', 'json', 'edn', 'txt', 'porcupine', 'csv'] as const;

export type HistoryFormat = (typeof historyFormats)[number];

/**
 * Matches a line of Jepsen's log, such as `INFO jepsen.util - 0 :invoke ...` in Porcupine's tests.
 * Newer logs have `:` instead of ` -`.
 */
const jepsenLogLine = /\bjepsen\.[\w.-]+( -|:) /;
/** The type of an operation in `history.txt`, such as `0 :invoke :read nil`. */
const historyTxtType = /\W:(?:invoke|ok|fail|info)\b/;
/** Such as `{"type":` or `[{"type":`, or as much of that as the file has. */
const jsonStart = /^(?:\[\s*)?\{\s*(?:"[^"]*(?:"\s*(?::|$)|$)|\}|$)/;
/** A map or an empty collection, after any comments, tags and opening brackets. */
const ednStart = /^(?:[\s,[(]|;.*[\r\n]|#[\w.-]+(?![\w.-]))*(?:\{\s*(?![\s'])|[\])]\s*$)/;

/**
 * Detects a file's format from its first bytes and its name. Unrecognized files are treated as
 * `jsonl`, so that the JSONL parser reports the error. It also explains Python's dicts.
 */
export function detectFormat(head: string, path: string): HistoryFormat {
  const text = head.trimStart();
  const [firstLine = '', ...more] = text.split(/[\r\n]/, 2);
  if (jsonStart.test(text)) {
    return text.startsWith('{') && (more.length === 0 || firstLine.trimEnd().endsWith('}')) ? 'jsonl' : 'json';
  }
  if (isEdn(text) && (/[\s,[({]:[a-z]/i.test(text) || !/\.jsonl?(?:\.gz)?$/i.test(path))) {
    return isKeyValue(firstLine) ? 'porcupine' : 'edn';
  }
  if (/^[^:{]+$/.test(findHeader(head)?.text ?? '')) {
    return 'csv';
  }
  const log = jepsenLogLine.exec(head);
  if (log !== null || historyTxtType.test(head)) {
    // Porcupine's test logs have the older separator, ` -`.
    return log?.[1] === ' -' ? 'porcupine' : 'txt';
  }
  return /\.[ct]sv(?:\.gz)?$/i.test(path) ? 'csv' : 'jsonl';
}

/**
 * Whether the text begins like EDN. This also tells apart the two kinds of files in the `porcupine`
 * format: EDN maps, and lines of Jepsen's log.
 */
export function isEdn(head: string): boolean {
  return ednStart.test(head);
}

/**
 * Finds the header of a table, which is the first line with three filled cells, and its separator.
 * The lines above it, such as a title or `sep=;`, have too few cells to be calls.
 */
export function findHeader(head: string): { text: string; line: number; delimiter: string } | undefined {
  for (const [index, text] of head.split(/\r\n?|\n/).entries()) {
    const unquoted = text.replace(/"[^"]*"/g, (cell) => (cell === '""' ? '' : 'cell'));
    const delimiter = [...',;\t'].find((each) => unquoted.split(each).filter((cell) => cell.trim()).length >= 3);
    if (delimiter !== undefined) {
      return { text, line: index + 1, delimiter };
    }
  }
  return undefined;
}

/** Whether a line is from one of Porcupine's key-value tests. */
function isKeyValue(line: string): boolean {
  return /^\{.*\}\s*$/.test(line) && /:f\s+:(?:get|put|append)\b/.test(line) && /:key\s/.test(line);
}
