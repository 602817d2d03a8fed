import { type Fields, recordOf } from '../../base/value-checks.ts';
import type { FilePlace, ReadHistory } from '../history-builder.ts';
import { JsonHistoryParser } from './edn-history.ts';
import { parseJson } from './json.ts';

/**
 * Parses OpenTelemetry spans (JSON-encoded OTLP). Each span is a call, and its attributes are the call's fields. Spans with no key, value or result
 * are skipped. A span with an error status completes as `info`, because the call may still have taken effect.
 */
export class OtlpParser extends JsonHistoryParser {
  /**
   * The first 1,000 spans that were skipped for having no key, value or result. If no span turns out to be a call, the error message lists their
   * attributes.
   */
  readonly #others: Fields[] = [];
  #passedOver = 0;
  #calls = 0;

  protected override take(document: unknown, place: FilePlace): void {
    for (const fields of spansIn(document)) {
      const { key, value, result } = this.history.names.renamed(fields);
      if (key === undefined && value === undefined && result === undefined) {
        if (this.#passedOver++ < mostOthers) this.#others.push(fields);
        continue;
      }
      this.#calls++;
      this.history.take(fields, place);
    }
  }

  override end(): ReadHistory {
    if (this.#calls === 0) {
      // No span was recognized as a call, so the file is rejected. First pass the skipped spans to the history builder. If their attributes look like
      // standard fields under other names, it throws a more helpful error that suggests a `--rename` option.
      for (const fields of this.#others) this.history.take(fields, { line: 1 });
      super.end();
      const names = new Set(this.#others.flatMap((fields) => Object.keys(fields)));
      throw this.history.bad(
        `no span has a key, a value or a result; there are ${[...names].join(', ')}`,
        { line: 1 },
        'Say which attributes these are, such as --rename db.key=key,db.value=value,db.result=result.',
      );
    }
    const { operations, warnings } = super.end();
    if (this.#passedOver === 0) return { operations, warnings };
    const warning = `${this.#passedOver} spans have no key, value or result and were passed over`;
    return { operations, warnings: [...warnings, warning] };
  }
}

const mostOthers = 1000;

function* spansIn(document: unknown): Generator<Fields> {
  for (const { resource, ...ofResource } of listOf(document, 'resourceSpans')) {
    const resourceAttributes = attributesOf(resource);
    for (const scope of listOf(ofResource, 'scopeSpans', 'instrumentationLibrarySpans')) {
      for (const span of listOf(scope, 'spans')) {
        const { name, startTimeUnixNano, endTimeUnixNano } = span;
        const { code, message } = recordOf(span['status']);
        const hasFailed = code === 2 || code === 'STATUS_CODE_ERROR';
        yield {
          ...{ f: name, type: hasFailed ? 'info' : 'ok', ...(hasFailed ? { error: message ?? 'error' } : {}) },
          ...attributesOf(span),
          ...{ start: startTimeUnixNano, end: endTimeUnixNano, resourceAttributes },
        };
      }
    }
  }
}

function listOf(holder: unknown, ...names: readonly string[]): readonly Fields[] {
  const list = names.map((name) => recordOf(holder)[name]).find(Array.isArray);
  return (list ?? []).map(recordOf);
}

function attributesOf(holder: unknown): Fields {
  return Object.fromEntries(listOf(holder, 'attributes').map(({ key, value }) => [key, attributeValue(value)]));
}

/**
 * Decodes an attribute value such as `{"intValue": "5"}`. A string that holds a JSON array or object is parsed too, because that is the only way to
 * put a nested list in an attribute.
 */
function attributeValue(value: unknown): unknown {
  const [kind, held] = Object.entries(recordOf(value))[0] ?? [];
  switch (kind) {
    case 'intValue':
      return parseJson(`${held}`);
    case 'arrayValue':
      return listOf(held, 'values').map(attributeValue);
    case 'kvlistValue':
      return attributesOf({ attributes: recordOf(held)['values'] });
    case 'stringValue':
      return jsonOrText(`${held}`);
    default:
      return held ?? null;
  }
}

function jsonOrText(text: string): unknown {
  if (!/^[[{]/.test(text)) return text;
  try {
    return parseJson(text);
  } catch {
    return text;
  }
}
