// Keeps secrets out of a run's output. The `note...` functions remember each secret when it is
// handed to the system under test. The `redact...` functions remove the secrets when data enters
// the run's folder or an error leaves the process. Reports and GitHub issues are built from that
// redacted data, so they need no redaction of their own.
//
// The state is global, like `process.env`. Each run begins with no known secrets, so that its
// stored history does not depend on earlier runs in the same process.

import { unescape as decodePercents } from 'node:querystring';
import { isSecretSetting, namesCredential } from './names.ts';
import { minSecretLength, SecretValues } from './secret-values.ts';
import { findCredentials, isCredentialField, redactCredentials, redacted } from './shapes.ts';

interface RunNames {
  /** The names of the options, variables and headers that the system declares secret. */
  readonly declared: readonly string[];
  /** Names that are never redacted, such as those of nodes. */
  readonly common: readonly string[];
}

/**
 * Once this many secrets are known, no more are taken from requests. A client may get a new token
 * for every operation, and each secret slows down redaction.
 */
const maxValuesForRequests = 200;

let values = new SecretValues();
let declaredNames: readonly string[] = [];
let activeRuns = 0;

/**
 * Executes a run with a fresh set of secrets, which is kept until the next run begins. Overlapping
 * runs share one set.
 */
export async function withSecrets<Result>({ declared, common }: RunNames, run: () => Promise<Result>): Promise<Result> {
  if (activeRuns === 0) {
    values = new SecretValues();
    declaredNames = [];
  }
  declaredNames = [...declaredNames, ...declared];
  for (const name of common) {
    values.names.add(name);
  }
  activeRuns++;
  try {
    return await run();
  } finally {
    activeRuns--;
  }
}

export function isDeclaredSecret(name: string, declared = declaredNames): boolean {
  return declared.some((candidate) => candidate.toLowerCase() === name.toLowerCase());
}

export function noteSecret(value: string, isCertain = false): void {
  if (value !== redacted) {
    values.add(value, isCertain);
  }
}

/** Notes the credentials within a text, such as a URL, a command or a configuration file. */
export function noteCredentials(text: string): void {
  for (const credential of findCredentials(text)) {
    noteSecret(credential);
    noteSecret(decodePercents(credential));
  }
}

/** Notes the secrets among environment variables or headers. */
export function noteSettings(settings: Readonly<Record<string, string | undefined>>, declared = declaredNames): void {
  for (const [name, value = ''] of Object.entries(settings)) {
    const isDeclared = isDeclaredSecret(name, declared);
    if (isDeclared || isSecretSetting(name, value)) {
      for (const part of [String(value), ...headerParts(name, String(value))]) {
        noteSecret(part, isDeclared || namesCredential(name));
      }
    }
    noteCredentials(String(value));
  }
}

/**
 * The parts of a header that a server may log alone: each cookie, or the token after a scheme such
 * as `Bearer`, and the password of Basic authentication. Of a webhook, it is the end of its path.
 */
function headerParts(name: string, value: string): readonly string[] {
  if (/^cookie$/i.test(name)) {
    return value.split(';').map((cookie) => cookie.slice(cookie.indexOf('=') + 1));
  }
  if (/hook/i.test(name)) {
    return value.match(/(?<=\/)[\w-]{16,}$/) ?? [];
  }
  if (!/authorization$/i.test(name)) {
    return [];
  }
  const credential = value.replace(/^\w+ /, '');
  const userAndPassword = /^basic /i.test(value) ? Buffer.from(credential, 'base64').toString() : '';
  return [credential, userAndPassword.slice(userAndPassword.indexOf(':') + 1)];
}

/** Notes the secrets in the query and the headers of a client's HTTP request. */
export function noteRequest(path: string, headers: Readonly<Record<string, string>> | undefined): void {
  if (values.size >= maxValuesForRequests) {
    return;
  }
  if (path.includes('?')) {
    noteCredentials(path);
  }
  if (headers !== undefined) {
    noteSettings(headers);
  }
}

/** Replaces the noted secrets, and whatever has the shape of a credential. */
export function redact(text: string): string {
  return text.length < minSecretLength ? text : redactCredentials(values.replace(text, () => redacted));
}

/** Overwrites the noted secrets with asterisks, so that the offsets in a data file stay valid. */
export function overwriteSecrets(text: string): string {
  return values.replace(text, (length) => '*'.repeat(length));
}

/** The fields by which the harness tells anomalies, errors, faults and events apart. */
const structuralFields = ['kind', 'code', 'nemesis', 'model', 'event', 'what'];

/**
 * Redacts one string of an object. `field` names the field whose value is `text`, and is null if
 * `text` is itself a field name. Field names and the values of `structuralFields` are kept if they
 * are plain identifiers, because the harness relies on them.
 */
export function redactField(text: string, field: string | null): string {
  if (field === null || structuralFields.includes(field)) {
    return /^[a-z][a-zA-Z-]*$/.test(text) ? text : redact(text);
  }
  return isCredentialField(field) ? redacted : redact(text);
}

/** Redacts every string in JSON-like data. Parts without a secret are shared, not copied. */
export function redactData<Data>(data: Data, redactString = redactField, field = ''): Data {
  if (typeof data === 'string') {
    return redactString(data, field) as Data;
  }
  if (typeof data !== 'object' || data === null || ArrayBuffer.isView(data)) {
    return data;
  }
  if (Array.isArray(data)) {
    const items = data.map((item) => redactData(item, redactString));
    return items.every((item, index) => Object.is(item, data[index])) ? data : (items as Data);
  }

  if ('toJSON' in data && typeof data.toJSON === 'function') {
    const json: Data = data.toJSON();
    const redactedJson = redactData(json, redactString);
    return redactedJson === json ? data : redactedJson;
  }
  const entries = Object.entries(data);
  const replaced = entries.map(([name, value]) => [redactString(name, null), redactData(value, redactString, name)]);
  const isSame = entries.every(
    ([name, value], index) => name === replaced[index]![0] && Object.is(value, replaced[index]![1]),
  );
  return isSame ? data : Object.fromEntries(replaced);
}
