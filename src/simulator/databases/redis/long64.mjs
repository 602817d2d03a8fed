/**
 * WebAssembly's `long` has 32 bits, and Redis and Lua use `long` for the indexes, counts and
 * integers that clients see. WASI's C library is for 32-bit WebAssembly, so the build rewrites the
 * sources instead. Only pointers and `size_t` keep 32 bits.
 */

/** Splits C source code into code, at even indexes, and comments and literals, at odd indexes. */
const commentOrLiteral = /(\/\*[\s\S]*?\*\/|\/\/.*|"(?:[^"\\]|\\[\s\S])*"|'(?:[^'\\]|\\.)*')/;

/**
 * Rewrites `long` to `long long` in C source code: the type, its limits, its literals, its library
 * functions and its format specifiers.
 */
export function widenLong(source) {
  const widenCode = (code) =>
    code
      .replace(/\b(?:long(?:\s+long)?|ptrdiff_t)\b(?!\s+double)/g, 'long long')
      .replace(/\b(U?)LONG_(MAX|MIN)\b/g, '$1LLONG_$2')
      .replace(/(?<![\w.])((?:0x[\da-f]+|\d+)u?)l\b/gi, '$1LL')
      .replace(/\b(strtol|strtoul|atol)\(/g, '$1l(')
      // Redis stores small integers in the field `ptr`. Their sign must be extended.
      .replace(/\(long long\) ?(?=[\w.>[\]-]+(?:->|\.)ptr\b)/g, '(long long)(intptr_t)');
  const widenFormats = (literal) => literal.replace(/(%[-+#\d.]*)l([diux])/g, '$1ll$2');
  return source
    .split(commentOrLiteral)
    .map((part, index) => (index % 2 === 0 ? widenCode(part) : widenFormats(part)))
    .join('');
}

const fitsPointer = 'value >= INTPTR_MIN && value <= INTPTR_MAX';

/**
 * Patches for the code that assumes that pointers and `size_t` are as wide as `long`. They apply
 * before `widenLong`.
 */
export const widthPatches = [
  ['src/object.c', 'value >= LONG_MIN && value <= LONG_MAX', fitsPointer],
  ['src/object.c', 'string2l(s,len,&value)', `string2l(s,len,&value) && ${fitsPointer}`],
  ['src/t_string.c', 'value >= LONG_MIN && value <= LONG_MAX', fitsPointer],
  ['src/dict.c', '__builtin_clzl(', '__builtin_clzll('],
  ['src/config.c', '(size_t) val;', 'val > SSIZE_MAX ? SSIZE_MAX : val;'],
  ['src/config.c', '(ssize_t) val;', 'val > SSIZE_MAX ? SSIZE_MAX : val;'],
  ['src/server.h', 'size_t xread_count', 'uint64_t xread_count'],
  ['src/stream.h', 'size_t count', 'uint64_t count'],
  ['src/t_stream.c', 'size_t count', 'uint64_t count'],
  ['src/t_stream.c', 'size_t maxlen', 'uint64_t maxlen'],
  ['src/t_stream.c', 'ztrymalloc(count *', 'ztrymalloc((raxSize(group->pel) + 1) *'],
  ['deps/lua/src/luaconf.h', '#if defined(LUA_USELONGLONG)', '#if 1'],
  ['deps/lua/src/lua_cmsgpack.c', '#define BITS_32 1', '#define BITS_32 0'],
  ['deps/lua/src/lua_struct.c', 'return sizeof(size_t)', 'return sizeof(long)'],
  // C leaves the conversion of a negative float to an unsigned integer undefined. x86-64 wraps
  // around, and WebAssembly does not.
  [
    'deps/lua/src/lstrlib.c',
    '(unsigned LUA_INTFRM_T)luaL_checknumber(L, arg)',
    '({ lua_Number n = luaL_checknumber(L, arg); n < 0 ? (unsigned long)(long)n : (unsigned long)n; })',
  ],
];
