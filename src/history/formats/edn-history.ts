import { HistoryBuilder, type ParsedHistory, type ReadOptions } from '../history-builder.ts';
import { EdnReader } from './edn.ts';

/**
 * Parses a Jepsen history: a vector or list of operations, or a sequence of top-level operations.
 * Each operation is a map or record whose field names are keywords or strings. `HistoryBuilder`
 * handles missing and unusual fields.
 */
export class EdnHistoryParser {
  readonly history: HistoryBuilder;
  readonly #reader: EdnReader;

  constructor(file: string, options: ReadOptions = {}, language: 'edn' | 'json' = 'edn') {
    const remedy = `Each operation must be ${examples[language]}; fix it, or select another format with --format.`;
    this.history = new HistoryBuilder(file, { ...options, remedy, allowsAnnotations: language === 'edn' });
    this.#reader = new EdnReader((form, location) => this.history.add(form, location), 'elements', language);
  }

  /** Parses the next chunk of text. Chunk boundaries may fall anywhere. */
  push(text: string): void {
    this.history.withFileName(() => this.#reader.push(text));
  }

  /**
   * Finishes parsing and returns any operations not yet drained from `history`. Call this after the
   * last chunk.
   */
  end(): ParsedHistory {
    this.history.cutAt = this.history.withFileName(() => this.#reader.end()) ?? this.history.cutAt;
    return this.history.end();
  }
}

/**
 * Parses a JSON history, as written by elle-cli and other tools: an array of operations, or a
 * sequence of top-level operations.
 */
export class JsonHistoryParser extends EdnHistoryParser {
  constructor(file: string, options: ReadOptions = {}) {
    super(file, options, 'json');
  }
}

const examples = {
  edn: 'a map such as {:type :invoke, :process 0, :f :read, :value nil}, in one vector or one after another',
  json: 'an object such as {"type":"invoke","process":0,"f":"read","value":null}, in one array or one after another',
};
