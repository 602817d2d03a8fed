/**
 * Converts OpenTelemetry spans to a history in JSON lines. The input is OTLP with one JSON document
 * per line, as the collector's file exporter writes it. The arguments map span attributes to
 * history fields:
 *
 *   node otlp.js db.key=key db.value=value db.result=result thread.id=process < spans.json > history.jsonl
 *
 * Each span becomes a call, and the span's name becomes `f`. Spans with no key, value or result are
 * skipped. A span with an error status completes as `info`, because the call may still have taken
 * effect.
 */
import { createInterface } from 'node:readline';

interface Traces {
  readonly resourceSpans: readonly { readonly scopeSpans?: readonly { readonly spans?: readonly Span[] }[] }[];
}

interface Span {
  readonly name: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes?: readonly Attribute[];
  readonly status?: { readonly code?: number | string; readonly message?: string };
}

interface Attribute {
  readonly key: string;
  readonly value: AnyValue;
}

interface AnyValue {
  readonly stringValue?: string;
  readonly boolValue?: boolean;
  readonly intValue?: string | number;
  readonly doubleValue?: number;
  readonly bytesValue?: string;
  readonly arrayValue?: { readonly values?: readonly AnyValue[] };
  readonly kvlistValue?: { readonly values?: readonly Attribute[] };
}

function decode(value: AnyValue): unknown {
  const { stringValue, intValue, arrayValue, kvlistValue } = value;
  if (stringValue !== undefined) {
    return decodeString(stringValue);
  }
  // An integer beyond 2^53 stays a string, so that distinct integers remain distinct.
  if (intValue !== undefined) {
    return Number.isSafeInteger(Number(intValue)) ? Number(intValue) : intValue;
  }
  if (arrayValue !== undefined) {
    return (arrayValue.values ?? []).map(decode);
  }
  if (kvlistValue !== undefined) {
    return Object.fromEntries((kvlistValue.values ?? []).map((entry) => [entry.key, decode(entry.value)]));
  }
  return value.boolValue ?? value.doubleValue ?? value.bytesValue ?? null;
}

/**
 * Most SDKs can put a nested list, such as a transaction, in an attribute only as a string of JSON.
 */
function decodeString(string: string): unknown {
  try {
    return /^[[{]/.test(string) ? JSON.parse(string) : string;
  } catch {
    return string;
  }
}

const fieldByAttribute = new Map(process.argv.slice(2).map((pair) => pair.split('=') as [string, string]));

function toCall({ name, startTimeUnixNano, endTimeUnixNano, attributes = [], status }: Span): object | null {
  const fields: Record<string, unknown> = {};
  for (const { key, value } of attributes) {
    const field = fieldByAttribute.get(key);
    if (field !== undefined) {
      fields[field] = decode(value);
    }
  }
  if (!['key', 'value', 'result'].some((field) => field in fields)) {
    return null;
  }
  const hasFailed = status?.code === 2 || status?.code === 'STATUS_CODE_ERROR';
  const outcome = hasFailed ? { type: 'info', error: status.message ?? 'error' } : { type: 'ok' };
  return { f: name, ...outcome, ...fields, start: startTimeUnixNano, end: endTimeUnixNano };
}

const counts = { converted: 0, skipped: 0 };
for await (const line of createInterface({ input: process.stdin })) {
  if (line.trim() === '') {
    continue;
  }
  const { resourceSpans }: Traces = JSON.parse(line);
  const spans = resourceSpans.flatMap(({ scopeSpans = [] }) => scopeSpans).flatMap((scope) => scope.spans ?? []);
  for (const call of spans.map(toCall)) {
    if (call !== null) {
      console.log(JSON.stringify(call));
    }
    counts[call === null ? 'skipped' : 'converted']++;
  }
}
console.error(`spans converted: ${counts.converted}, skipped for having no key, value or result: ${counts.skipped}`);
if (counts.converted === 0) {
  console.error('Map attributes to fields with arguments such as db.key=key db.value=value db.result=result.');
  process.exitCode = 2;
}
