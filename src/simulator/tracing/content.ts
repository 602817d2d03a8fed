/** What a decoder has understood of a message. Explanations use it, and only quote the summary. */
export type Content =
  /** `isShortened` says that the summary omits a part of the request. */
  | { readonly kind: 'request'; readonly isShortened: boolean }
  /** Data in an unknown protocol, which counts as neither a request nor a response. */
  | { readonly kind: 'opaque' }
  | { readonly kind: 'http-response'; readonly status: number }
  | DatabaseResult
  | { readonly kind: 'database-error'; readonly sqlState?: string | undefined };

/** A successful response of PostgreSQL or Redis. */
export interface DatabaseResult {
  readonly kind: 'database-result';
  /** `none` stands for a write of no rows, and for Redis's replies 0 and nil. */
  readonly effect?: 'none' | 'queued' | 'rolled-back' | undefined;
  /** Where the returned data begins in the summary, in characters. */
  readonly dataOffset: number;
}

export function isResponse({ kind }: Content): boolean {
  return kind !== 'request' && kind !== 'opaque';
}

/** Whether the message is an HTTP response in one of these classes, such as 5 for 5xx. */
export function hasStatusClass(content: Content | undefined, ...classes: readonly number[]): boolean {
  return content?.kind === 'http-response' && classes.includes(Math.floor(content.status / 100));
}

export function effectOf(content: Content | undefined): DatabaseResult['effect'] {
  return content?.kind === 'database-result' ? content.effect : undefined;
}
