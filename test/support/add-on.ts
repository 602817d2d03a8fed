import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';

/** Node-API is a stable ABI, so the declarations need no headers. */
const source = `
typedef void *ref;
int napi_get_cb_info(ref, ref, unsigned long *, ref *, ref, ref);
int napi_get_value_int32(ref, ref, int *);
int napi_create_int32(ref, int, ref *);
int napi_create_function(ref, const char *, unsigned long, ref (*)(ref, ref), ref, ref *);
int napi_set_named_property(ref, ref, const char *, ref);

static ref add(ref env, ref info) {
  unsigned long count = 2;
  ref args[2], sum;
  int a, b;
  napi_get_cb_info(env, info, &count, args, 0, 0);
  napi_get_value_int32(env, args[0], &a);
  napi_get_value_int32(env, args[1], &b);
  napi_create_int32(env, a + b, &sum);
  return sum;
}

ref napi_register_module_v1(ref env, ref exports) {
  ref function;
  napi_create_function(env, "add", 3, add, 0, &function);
  napi_set_named_property(env, exports, "add", function);
  return exports;
}`;

/**
 * Compiles the native add-on `adder.node`, which exports `add(a, b)`, into `folder`. Returns its
 * path.
 */
export function compileAddOn(folder: string): string {
  const file = join(folder, 'adder.node');
  mkdirSync(folder, { recursive: true });
  execFileSync('gcc', ['-shared', '-fPIC', '-nostdlib', '-x', 'c', '-o', file, '-'], { input: source });
  return file;
}
