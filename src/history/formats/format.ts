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
 * Detects a file's format from its first bytes and its name. Unrecognized files are treated as
 * `jsonl`, so that the JSONL parser reports the error.
 */
export function detectFormat(head: string, path: string): HistoryFormat {
  const log = /^.*\bjepsen\.\S+?( -|:) \S+\s+:(?:invoke|ok|fail|info)\s/m.exec(head);
  if (log !== null) {
    return log[1] === ':' ? 'txt' : 'porcupine';
  }
  if (/^\s*(?:\d+|:\S+)\s+:(?:invoke|ok|fail|info)\s/.test(head)) {
    return 'txt';
  }
  const text = head.replace(/^(?:[\s,\ufeff]|;.*(?:\n|$))+/, '');
  if (/^(?:"?[A-Za-z][\w .-]*"?[,;\t]){2,}"?[A-Za-z][\w .-]*"?\r?$/.test(text.split('\n', 1)[0] ?? '')) {
    return 'csv';
  }
  if (/^\[?\s*\{\s*(?:"(?:[^"\\]|\\.)*"\s*:|\})/.test(text)) {
    return isJsonLines(text) ? 'jsonl' : 'json';
  }
  // Python prints dicts with single quotes, which is not valid JSON. Choose `jsonl` anyway, because
  // that parser's error message explains the mistake.
  if (/^\[?\s*\{\s*'/.test(text)) {
    return 'jsonl';
  }
  // A file that ends inside its first field name is probably a truncated history written by this
  // package.
  if (/^\{\s*(?:"(?:[^"\\]|\\.)*"?\s*)?$/.test(text)) {
    return 'jsonl';
  }
  if (!/^[[({#]/.test(text)) {
    return 'jsonl';
  }
  if (/\.jsonl?$/i.test(path) && !hasKeyword(text)) {
    return 'jsonl';
  }
  const [firstLine = ''] = text.split('\n', 1);
  return isKeyValue(firstLine) ? 'porcupine' : 'edn';
}

/**
 * Whether a Porcupine test file is in EDN. Porcupine's other test files consist of Jepsen log
 * lines.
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

function isKeyValue(line: string): boolean {
  return /^\{.*\}\s*$/.test(line) && /:f\s+:(?:get|put|append)\b/.test(line) && /:key\s/.test(line);
}
