// The secrets of this process's run. They are noted where they are handed to the system under test,
// and redacted where data enters the run's folder or an error leaves the process. Reports, nightly
// runs and issues are made from those, and so need no redaction of their own.
//
// The state is global, like `process.env`. Each run begins with none, so that its stored history
// does not depend on what its process ran before.

import { unescape as decodePercents } from 'node:querystring';
import { isSecretSetting } from './names.ts';
import { minSecretLength, SecretValues } from './secret-values.ts';
import { findCredentials, redactCredentials, redacted } from './shapes.ts';

interface RunNames {
  /** The names of the options, variables and headers that the system declares secret. */
  readonly declared: readonly string[];
  /** Names that results refer to, such as those of nodes. They stay even if a password is one. */
  readonly common: readonly string[];
}

/** A client may get a new token for every operation, and each would slow down every search. */
const maxValuesForRequests = 200;

let values = new SecretValues();
let names: RunNames = { declared: [], common: [] };
let activeRuns = 0;

/** Executes a run. Its secrets stay known until the next one, and overlapping runs share theirs. */
export async function withSecrets<Result>({ declared, common }: RunNames, run: () => Promise<Result>): Promise<Result> {
  if (activeRuns === 0) {
    values = new SecretValues();
    names = { declared: [], common: [] };
  }
  names = { declared: [...names.declared, ...declared], common: [...names.common, ...common] };
  activeRuns++;
  try {
    return await run();
  } finally {
    activeRuns--;
  }
}

export function isDeclaredSecret(name: string, declared = names.declared): boolean {
  return declared.some((candidate) => candidate.toLowerCase() === name.toLowerCase());
}

export function noteSecret(value: string): void {
  if (value !== redacted && !names.common.includes(value)) {
    values.add(value);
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
export function noteSettings(settings: Readonly<Record<string, string | undefined>>, declared = names.declared): void {
  for (const [name, value = ''] of Object.entries(settings)) {
    if (isDeclaredSecret(name, declared) || isSecretSetting(name, value)) {
      noteSecret(String(value));
    }
    noteCredentials(String(value));
  }
}

/** Notes the secrets of a container that the user has configured. Docker omits empty lists. */
export function noteContainer({ Env, Cmd }: Record<'Env' | 'Cmd', readonly string[] | null | undefined>): void {
  noteSettings(Object.fromEntries((Env ?? []).map((assignment) => assignment.split(/=(.*)/s))));
  noteCredentials((Cmd ?? []).join(' '));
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

/** Redacts every string in JSON-like data. Parts without a secret are shared, not copied. */
export function redactData<Data>(data: Data, redactString = redact): Data {
  if (typeof data === 'string') {
    return redactString(data) as Data;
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
  const redactedEntries = redactData(entries, redactString);
  return redactedEntries === entries ? data : (Object.fromEntries(redactedEntries) as Data);
}
