import nodeModule from 'node:module';
import { createJiti } from 'jiti';

/**
 * Runs a TypeScript program the way Node.js runs a JavaScript one: `node start-program.js PROGRAM ARGUMENTS...`. This file is copied into containers
 * along with the jiti compiler. The `jiti` CLI is not used because it leaves `require.main` unset, which makes programs think they are being
 * imported.
 */
process.argv.splice(1, 1);
const program = process.argv[1] as string;
const main = new nodeModule.Module(program);
process.mainModule = main;
// Make `require.main === module` true in the program. jiti constructs a `Module` for each file that it loads, so intercept the constructor and return
// `main` for the program's own file.
nodeModule.Module = new Proxy(nodeModule.Module, {
  construct: (target, args) => (args[0] === program ? main : Reflect.construct(target, args)),
});
await createJiti(program).import(program);
