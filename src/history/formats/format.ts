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
const jepsenLogLine = /^.*\bjepsen\.\S+?( -|:) \S+\s+:(?:invoke|ok|fail|info)\s/m;
/** Such as `0 :invoke :read nil`. */
const historyTxtLine = /^\s*(?:\d+|:\S+)\s+:(?:invoke|ok|fail|info)\s/;
const leadingSpaceAndComments = /^(?:[\s,\ufeff]|;.*(?:\n|$))+/;
/** At least three names, such as `process,f,value`. */
const csvHeader = /^(?:"?[A-Za-z][\w .-]*"?[,;\t]){2,}"?[A-Za-z][\w .-]*"?\r?$/;
/** Such as `{"type":` or `[{"type":`. */
const jsonObjectStart = /^\[?\s*\{\s*(?:"(?:[^"\\]|\\.)*"\s*:|\})/;
const pythonDictStart = /^\[?\s*\{\s*'/;
/** Such as `{"ind`, with nothing after it. */
const truncatedFirstField = /^\{\s*(?:"(?:[^"\\]|\\.)*"?\s*)?$/;

/**
 * Detects a file's format from its first bytes and its name. Unrecognized files are treated as
 * `jsonl`, so that the JSONL parser reports the error.
 */
export function detectFormat(head: string, path: string): HistoryFormat {
  const log = jepsenLogLine.exec(head);
  if (log !== null) {
    // Porcupine's test logs have the older separator, ` -`.
    return log[1] === ':' ? 'txt' : 'porcupine';
  }
  if (historyTxtLine.test(head)) {
    return 'txt';
  }

  const text = head.replace(leadingSpaceAndComments, '');
  const [firstLine = ''] = text.split('\n', 1);
  if (csvHeader.test(firstLine)) {
    return 'csv';
  }
  if (jsonObjectStart.test(text)) {
    return isJsonLines(text) ? 'jsonl' : 'json';
  }

  // Python prints dicts with single quotes, which is not valid JSON. Choose `jsonl` anyway, because
  // that parser's error message explains the mistake.
  if (pythonDictStart.test(text)) {
    return 'jsonl';
  }
  // A file that ends inside its first field name is probably a truncated history written by this
  // package.
  if (truncatedFirstField.test(text)) {
    return 'jsonl';
  }

  const mayBeJson = /\.jsonl?(?:\.gz)?$/i.test(path) && !hasKeyword(text);
  if (!isEdn(text) || mayBeJson) {
    return 'jsonl';
  }
  return isKeyValue(firstLine) ? 'porcupine' : 'edn';
}

/**
 * Whether the text begins like EDN. This also tells apart the two kinds of files in the `porcupine`
 * format: EDN maps, and lines of Jepsen's log.
 */
export function isEdn(head: string): boolean {
  return /^\s*[[({#]/.test(head);
}

function isJsonLines(text: string): boolean {
  const [line = '', ...more] = text.split('\n', 2);
  return !text.startsWith('[') && (more.length === 0 || line.trimEnd().endsWith('}'));
}

/** Whether the text contains an EDN keyword, such as `:type`. */
function hasKeyword(text: string): boolean {
  return /[\s,[({]:[a-z]/i.test(text);
}

/** Whether a line is from one of Porcupine's key-value tests. */
function isKeyValue(line: string): boolean {
  return /^\{.*\}\s*$/.test(line) && /:f\s+:(?:get|put|append)\b/.test(line) && /:key\s/.test(line);
}
