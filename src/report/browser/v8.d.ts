/**
 * Declares V8's `Error.stackTraceLimit`. Browser code is compiled without Node's typings, but
 * imports types from modules that use this property.
 */
interface ErrorConstructor {
  stackTraceLimit: number;
}
