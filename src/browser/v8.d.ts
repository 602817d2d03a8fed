/**
 * The pages share types with modules that mention this extension of V8, which only Node's typings
 * declare.
 */
interface ErrorConstructor {
  stackTraceLimit: number;
}
