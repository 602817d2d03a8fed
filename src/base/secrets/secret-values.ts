import { getOrCreate } from '../multimap.ts';

/** A secret is found by its first characters, so that one that was cut off is found too. */
const headLength = 4;
export const minSecretLength = 8;

/** From this length on, a declared secret counts even if it is a word or a number. */
const minDeclaredLength = 10;

/** Values to find in texts, also where they are escaped, encoded or cut off. */
export class SecretValues {
  /** Names that results refer to, such as those of nodes. They stay even if a password is one. */
  readonly names = new Set<string>();
  readonly #values = new Set<string>();
  readonly #spellingsByHead = new Map<string, Set<string>>();
  #heads: RegExp | null = null;

  get size(): number {
    return this.#values.size;
  }

  /** Ignores a short or common value. Each line counts alone, because logs add a prefix to each. */
  add(value: string, isDeclared: boolean): void {
    for (const line of value.split('\n').map((untrimmed) => untrimmed.trim())) {
      if (this.#isCommon(line, isDeclared) || this.#values.has(line)) {
        continue;
      }
      this.#values.add(line);
      this.#heads = null;
      for (const spelling of spellingsOf(line)) {
        getOrCreate(this.#spellingsByHead, spelling.slice(0, headLength), () => new Set()).add(spelling);
      }
    }
  }

  /** `replacementOf` gets the length of what it replaces. */
  replace(text: string, replacementOf: (length: number) => string): string {
    if (this.size === 0) {
      return text;
    }
    const escapeHead = (head: string): string => head.replaceAll(/\W/g, '\\$&');
    this.#heads ??= new RegExp([...this.#spellingsByHead.keys()].map(escapeHead).join('|'), 'g');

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

  /** The length of a secret at `start`, if it is whole or the text was cut there, and else 0. */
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

  /** Whether a value, such as `postgres` or `86400000`, also occurs in texts as something else. */
  #isCommon(value: string, isDeclared: boolean): boolean {
    const isOrdinary = value.length < minSecretLength || /^([a-z]{1,10}|[\d.]{1,16})$/.test(value);
    return this.names.has(value) || (isOrdinary && !(isDeclared && value.length >= minDeclaredLength));
  }
}

/** A value in JSON, `console.log`, SQL, URLs, Base64, hex, and bytes that are read as Latin-1. */
function spellingsOf(value: string): readonly string[] {
  const inJson = (text: string): string => JSON.stringify(text).slice(1, -1);
  const bytes = Buffer.from(value);
  const inspected = value.replaceAll('\\', '\\\\');
  const texts = [value, inspected, value.replaceAll("'", "''"), bytes.toString('latin1')];
  const inUrls = [encodeURIComponent(bytes.toString()), String(new URLSearchParams({ '': value })).slice(1)];

  // Base64 encodes three bytes at a time, and the value may begin anywhere in such a group.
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
