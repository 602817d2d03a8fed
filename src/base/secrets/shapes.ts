// Recognizes credentials in free text, such as logs and SQL, by what surrounds them. Names such as
// `session` and `token` do not count here, because their values are often the clue to a bug.

export const redacted = '[redacted]';

const name = [
  'passw(?:or)?d|passphrase|secret|authorization|cookie',
  '(?:api|access|private|secret)[-_]?key',
  '(?:(?:access|auth|api|refresh)[-_]?|[?&])token',
].join('|');
/** A quotation mark, which is escaped if the text is itself quoted. */
const quote = String.raw`\\{0,7}["']`;
const wordCharacter = String.raw`[^\s"'&,;\\]`;

/**
 * In each pattern, group 1 is the text before the credential, and group 2 is the credential. No
 * pattern matches across lines.
 */
const shapes = [
  // The password in a URL may contain `/` and `@`, but `http://host:80/@ann` has none.
  /(:\/\/[^\s/:"[]{0,256}:)(?!(?<=https?:\/\/[^\s/]*)\d+[/?])((?:(?!:\/\/)[^\s"]){1,512})(?=@)/g,
  // In a URL, a long user name without a password is a token.
  /(:\/\/)(\w{20,256})(?=@)/g,
  /\b(Bearer |Basic )(?![A-Z]?[a-z]+(?![\w+/=-]))([\w.~+/=-]{8,})/g,
  // A JSON Web Token, or a key for Stripe, GitHub or Slack.
  /\b()(eyJ[\w-]{8,}\.[\w.-]*|(?:[sr]k_(?:live|test)_|gh[opsu]_|xox[abp]-)[\w-]{8,})/g,
  /((?:password|identified by) ')((?:[^'\n]|'')+)/gi,
  new RegExp(`((?:--password|requirepass|masterauth) )(?!-)(${wordCharacter}+)`, 'g'),
  new RegExp(String.raw`((?:${name})(?:${quote})? ?[=:] ?\\*")((?:[^"\\\n]|\\+[^"\\\n])+)`, 'gi'),
  new RegExp(String.raw`((?:${name})["']? ?[=:] ?')([^'\n]+)`, 'gi'),
  // After a colon, a short word is more likely prose, as in `bad password: try again`.
  new RegExp(`((?:${name})(?:=|: (?=${wordCharacter}{12})))(${wordCharacter}+)`, 'gi'),
];

const fieldName = new RegExp(`(?:${name})$`, 'i');

/** Whether a field of an object holds a credential, as it would in JSON text. */
export function isCredentialField(field: string): boolean {
  return fieldName.test(field);
}

/** Returns the credentials in a text. */
export function findCredentials(text: string): readonly string[] {
  return shapes.flatMap((shape) => [...text.matchAll(shape)].map((match) => match[2]!));
}

export function redactCredentials(text: string): string {
  const replace = (match: string, before: string, credential: string): string =>
    /^(true|false|null|on|off|none)$/.test(credential) ? match : before + redacted;
  return shapes.reduce((result, shape) => result.replace(shape, replace), text);
}
