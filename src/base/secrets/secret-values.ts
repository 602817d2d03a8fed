/**
 * The search looks for a secret's first characters, its *head*, so that it also finds a truncated
 * secret.
 */
const headLength = 4;
/** Shorter values are not searched for, because they would match unrelated text. */
export const minSecretLength = 6;
/** The same for a word, a number, and a value that may be no credential. */
const minPlainLength = 8;

/** These passwords are no secret, and logs are full of them. */
const publicPasswords = /^(password|postgres|postgresql|rabbitmq|changeme|changeit|localhost)$/i;

/** A set of secrets that can be found in a text, even if they are escaped, encoded or truncated. */
export class SecretValues {
  /**
   * Names that results refer to, such as node names. They are never redacted, even if a password
   * equals one of them.
   */
  readonly names = new Set<string>();
  readonly #values = new Set<string>();
  /** The *spellings* of all secrets, which are their plain, escaped and encoded forms. */
  readonly #spellingsByHead = new Map<string, Set<string>>();
  /** Matches any head. Null if it must be rebuilt. */
  #heads: RegExp | null = null;

  get size(): number {
    return this.#values.size;
  }

  /**
   * Adds a secret, unless it is short or common. Each line of the value is added separately,
   * because logs put a prefix before every line. `isCertain` says that the user has declared
   * the value secret, or that its name leaves no doubt.
   */
  add(value: string, isCertain: boolean): void {
    for (const line of value.split('\n').map((untrimmed) => untrimmed.trim())) {
      if (this.#isCommon(line, isCertain) || this.#values.has(line)) {
        continue;
      }
      this.#values.add(line);
      this.#heads = null;
      for (const spelling of spellingsOf(line)) {
        this.#spellingsByHead.getOrInsertComputed(spelling.slice(0, headLength), () => new Set()).add(spelling);
      }
    }
  }

  /**
   * Replaces each secret in `text`. `replacementOf` receives the number of characters to replace.
   */
  replace(text: string, replacementOf: (length: number) => string): string {
    if (this.size === 0) {
      return text;
    }
    this.#heads ??= new RegExp([...this.#spellingsByHead.keys()].map(RegExp.escape).join('|'), 'g');

    let result = '';
    let copiedUpTo = 0;
    for (let match = this.#heads.exec(text); match !== null; match = this.#heads.exec(text)) {
      const { 0: head, index } = match;
      this.#heads.lastIndex = index + 1;
      const lengths = [...this.#spellingsByHead.get(head)!].map((spelling) => this.#matchLength(text, index, spelling));
      const start = Math.max(index, copiedUpTo);
      const end = index + Math.max(...lengths);
      if (end > start) {
        result += text.slice(copiedUpTo, start) + replacementOf(end - start);
        copiedUpTo = end;
      }
    }
    return result + text.slice(copiedUpTo);
  }

  /**
   * Returns how many characters of `secret` occur at `start`. A partial match counts only if the
   * text seems to be truncated there; otherwise the result is 0.
   */
  #matchLength(text: string, start: number, secret: string): number {
    let length = headLength;
    while (length < secret.length && text[start + length] === secret[length]) {
      length++;
    }
    const following = text.slice(start + length, start + length + 3);
    const hasEllipsis = /^(…|\.\.\.)/.test(following);
    const endsQuotation = /^(\\?"|,|$)/.test(following) && !this.#isCommon(secret.slice(0, length), false);
    return length === secret.length || hasEllipsis || endsQuotation ? length : 0;
  }

  /**
   * Whether a value, such as `postgres` or `86400000`, is too common in ordinary text to be
   * redacted.
   */
  #isCommon(value: string, isCertain: boolean): boolean {
    const isPlain = /^([a-z]{1,10}|[\d.]{1,16})$/.test(value);
    const minLength = isCertain && !isPlain ? minSecretLength : minPlainLength;
    return this.names.has(value) || publicPasswords.test(value) || value.length < minLength || (isPlain && !isCertain);
  }
}

/**
 * Returns the forms that a value takes in JSON, `console.log`, SQL, URLs, Base64 and hex, and when
 * its bytes are read as Latin-1.
 */
function spellingsOf(value: string): readonly string[] {
  const inJson = (text: string): string => JSON.stringify(text).slice(1, -1);
  const bytes = Buffer.from(value);
  const inspected = value.replaceAll('\\', '\\\\');
  const texts = [value, inspected, value.replaceAll("'", "''"), bytes.toString('latin1')];
  const inUrls = [encodeURIComponent(bytes.toString()), String(new URLSearchParams({ '': value })).slice(1)];

  // Base64 encodes three bytes at a time, and the value may begin anywhere in such a group. For
  // each of the three offsets, keep only the characters that do not depend on the surrounding
  // bytes.
  const inBase64 = [0, 1, 2].map((offset) => {
    const encoded = Buffer.concat([Buffer.alloc(offset), bytes]).toString('base64');
    return encoded.slice(Math.ceil((offset * 4) / 3), Math.floor(((offset + bytes.length) * 4) / 3));
  });
  return [
    ...texts.flatMap((text) => [text, inJson(text), inJson(inJson(text))]),
    ...inUrls,
    ...inBase64,
    bytes.toString('hex'),
  ];
}
