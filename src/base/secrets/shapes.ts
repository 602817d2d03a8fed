// Recognizes credentials in free text, such as logs and SQL, by what surrounds them. A value that
// is merely labelled `session` or `token` is not treated as a credential, because it is often the
// clue to a bug. An `access_token`, or a `token` in a URL's query, is.

export const redacted = '[redacted]';

/** Matches the labels that mark the following value as a credential. */
const name = [
  'passw(?:or)?d|passphrase|secret|authorization|cookie',
  '(?:api|access|private|secret)[-_]?key',
  '(?:(?:access|auth|api|refresh)[-_]?|[?&])token',
].join('|');
/**
 * A quotation mark, with up to 7 backslashes, as in a string that has been JSON-encoded three
 * times.
 */
const quote = String.raw`\\{0,7}["']`;
const wordCharacter = String.raw`[^\s"'&,;\\]`;

/**
 * In each pattern, group 1 is the text before the credential, and group 2 is the credential. No
 * pattern matches across lines.
 */
const shapes = [
  // The password in `scheme://user:password@host`, which may contain `/` and `@`. The lookahead
  // keeps a port and path, as in `http://host:80/@ann`, from being mistaken for a password.
  /(:\/\/[^\s/:"[]{0,256}:)(?!(?<=https?:\/\/[^\s/]*)\d+[/?])((?:(?!:\/\/)[^\s"]){1,512})(?=@)/g,
  // In a URL, a long user name without a password is a token.
  /(:\/\/)(\w{20,256})(?=@)/g,
  // An Authorization header, but not an ordinary word, as in `Basic authentication`.
  /\b(Bearer |Basic )(?![A-Z]?[a-z]+(?![\w+/=-]))([\w.~+/=-]{8,})/g,
  // A JSON Web Token, or a key for Stripe, GitHub or Slack.
  /\b()(eyJ[\w-]{8,}\.[\w.-]*|(?:[sr]k_(?:live|test)_|gh[opsu]_|xox[abp]-)[\w-]{8,})/g,
  // A password in SQL, and then one on a command line or in a Redis configuration.
  /((?:password|identified by) ')((?:[^'\n]|'')+)/gi,
  new RegExp(`((?:--password|requirepass|masterauth) )(?!-)(${wordCharacter}+)`, 'g'),
  // A labelled value in double quotes, and then one in single quotes.
  new RegExp(String.raw`((?:${name})(?:${quote})? ?[=:] ?\\*")((?:[^"\\\n]|\\+[^"\\\n])+)`, 'gi'),
  new RegExp(String.raw`((?:${name})["']? ?[=:] ?')([^'\n]+)`, 'gi'),
  // A labelled value without quotes. After a colon, a short word is more likely prose, as in `bad
  // password: try again`.
  new RegExp(`((?:${name})(?:=|: (?=${wordCharacter}{12})))(${wordCharacter}+)`, 'gi'),
];

const fieldName = new RegExp(`(?:${name})$`, 'i');

/** Whether a field's name, such as `dbPassword`, marks its value as a credential. */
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
