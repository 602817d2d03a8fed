// Recognizes credentials by the name of their option, variable, header or field.

/** Matches the names of headers, parameters and fields that hold credentials. */
const secretName = new RegExp(
  [
    'auth(?!ors?(?![a-z])|ority)|cookie|token|secret|credential|signature|session|jwt|[cx]srf|hmac',
    'passw|pass[-_]?(phrase|code)|pwd|webhook|hook[-_]?url|mnemonic',
    '(api|access|private|subscription|app|admin|master|client|license|functions|encryption|signing)[-_]?key',
    // These are so short that they count only as the last word of a name.
    '(^|[-_.])(sig|pass|pw|sid|dsn|salt|pepper|pat)$',
  ].join('|'),
  'i',
);

/**
 * Matches names that look like those of credentials, but whose values are often the clue to a bug,
 * such as `fencingToken` or `sessionTimeoutMs`.
 */
const harmlessName = /idempoten|fenc|cluster[-_]token|(timeout|ttl)([-_]?m?s)?$/i;

/**
 * Matches names that only say where a credential is, or how it is used, such as `tokenFile` or
 * `authMode`. Also matches the shell's `OLDPWD`, which is a directory.
 */
const descriptiveName = /(file|path|dir|sock|host|name|mode|method|type)$|^oldpwd$/i;

/**
 * A field named `key` usually identifies a record, but some APIs use it for a credential. Its value
 * counts as a credential from this length on.
 */
const minApiKeyChars = 24;
/** The same for an environment variable such as `MAPS_KEY`, if its value has a digit. */
const minVariableKeyChars = 12;

/** Whether a name leaves no doubt that its value is a credential, however plain that looks. */
export function namesCredential(name: string): boolean {
  const last = /(passw(or)?d|passphrase|pwd|secret|token|(api|access|private|secret)[-_]?key|(^|[-_.])(pass|pw))$/i;
  return last.test(withWordBreaks(name)) && isSecret(name, '');
}

/** Splits camelCase, so that `dbPass` ends in the word `pass` and `bypass` does not. */
function withWordBreaks(name: string): string {
  return name.replaceAll(/(?<=[a-z])(?=(Pass|Key)$)/g, '-');
}

export function isSecret(name: string, value: string): boolean {
  if (harmlessName.test(name) || descriptiveName.test(name)) {
    return false;
  }
  const words = withWordBreaks(name);
  return (
    secretName.test(words) ||
    (/(^|[-_])key$/i.test(words) && value.length >= minApiKeyChars) ||
    (/_KEY$/.test(name) && /\d/.test(value) && value.length >= minVariableKeyChars)
  );
}

/**
 * Like `isSecret`, but returns false for switches and small counts, such as `auth=off` and
 * `"tokens":3`.
 */
export function isSecretSetting(name: string, value: string): boolean {
  const isCount = /^\d{1,4}$/.test(value) && !/pass|pw|secret/i.test(name);
  return !isCount && !/^(true|false|null|on|off|none|)$/.test(value) && isSecret(name, value);
}
