/**
 * Escapes control characters, line breaks and invisible characters for display in a terminal or
 * report. Left unescaped, they could move the cursor, change colours, reverse the text or forge
 * another line. JSON escape sequences are used, so a JSON string keeps its meaning.
 */
export function escapeControl(text: string): string {
  return text.replace(controlCharacters, (characters) => {
    let escaped = '';
    for (let index = 0; index < characters.length; index++) {
      escaped += `\\u${characters.charCodeAt(index).toString(16).padStart(4, '0')}`;
    }
    return escaped;
  });
}

/** Escapes the same characters as `escapeControl`, except line breaks. */
export function escapeControlLines(text: string): string {
  return text.split('\n').map(escapeControl).join('\n');
}

/**
 * Like `escapeControlLines`, for text that may end up in the log of a CI job. The runner executes
 * what looks like its commands: `::error::` at the start of a line, and `##[error]`, `##vso[` or
 * `##teamcity[` anywhere. Their first character is escaped too.
 */
export function escapeForLog(text: string): string {
  return disarmCommands(escapeControlLines(text));
}

/** The second half of `escapeForLog`, for text whose control characters are meant. */
export function disarmCommands(text: string): string {
  return text.replace(/^([^\S\n]*):(?=:)/gm, '$1\\u003a').replace(/#(?=#\w{0,16}\[)/g, '\\u0023');
}

/**
 * Spells the quoted words of a command so that `escapeForLog` finds nothing to change in them, and
 * so leaves their meaning. Such a word becomes `$'…'`, which POSIX.1-2024 has, as do Bash and zsh.
 */
export function escapeQuotedWords(command: string): string {
  const hexOf = (text: string) =>
    [...new TextEncoder().encode(text)].map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
  return command.replace(/\\'|'([^']*)'/g, (quoted, word: string | undefined) =>
    word === undefined || (!word.includes('\n') && escapeForLog(`'${word}`) === `'${word}`)
      ? quoted
      : `$'${word.replace(/[\\#]/g, hexOf).replace(controlCharacters, hexOf)}'`,
  );
}

/**
 * Matches control characters other than tab, format characters such as bidirectional overrides, and
 * Unicode line and paragraph separators.
 */
const controlCharacters = /[^\P{Cc}\t]|[\p{Cf}\p{Zl}\p{Zp}]/gu;

const htmlEntities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Escapes text for HTML. Control characters and bidirectional overrides are made visible. */
export function escapeHtml(text: string): string {
  return escapeControlLines(text).replace(/[&<>"']/g, (character) => htmlEntities[character]!);
}

/** Escapes text for an XML element or attribute, and replaces the characters that XML forbids. */
export function escapeXml(text: string): string {
  const sanitized = escapeHtml(text).replace(/[\ufffe\uffff]|\p{Surrogate}/gu, '\ufffd');
  // In an attribute, a parser would turn these into spaces.
  return sanitized.replace(/[\t\n\r]/g, (character) => `&#${character.charCodeAt(0)};`);
}

/** Quotes a word for a POSIX shell, if necessary. */
export function shellQuote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Splits a command whose words were quoted by `shellQuote`. */
export function shellSplit(command: string): string[] {
  const words = command.match(/(?:'[^']*'|\\'|[^\s'\\])+/g) ?? [];
  return words.map((word) => word.replace(/'([^']*)'|\\'/g, (_, quoted: string | undefined) => quoted ?? "'"));
}

const unportable = /[%":<>|*?\\]|(?=\p{ASCII})\p{Cc}/gu;
const maxFileNameBytes = 255;

/**
 * Makes a relative path acceptable to CI artifacts, which refuse a whole folder for one bad name.
 * ASCII controls and `%":<>|*?\` are percent-encoded. A name that is then too long for a file
 * system is divided into folders by `%/%`. To reverse this, remove those and decode the rest.
 */
export function escapePath(path: string): string {
  const encode = (text: string): string =>
    text.replace(unportable, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);
  const escapeName = (name: string): string =>
    new TextEncoder().encode(encode(name)).length <= maxFileNameBytes
      ? encode(name)
      : // A character takes at most four bytes, encoded or not.
        Array.from(name.matchAll(/.{1,60}/gsu), ([part]) => encode(part)).join('%/%');
  return path.split('/').map(escapeName).join('/');
}
