import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { describe, expect, it } from 'vitest';
import { withProgramFiles } from '../../support/sim-programs.ts';
import { runOnNode, simulate, tsconfig } from './projects.fixtures.ts';

describe('TypeScript', () => {
  const sources = {
    'src/types.ts': `export enum Status { Paid = 'paid' }
export const enum Limit { Max = 3 }
export type Id = number;
export interface Shape { id: Id }
export class Service {}`,
    'src/index.ts': "export { Status, Limit, Id, Shape, Service } from './types.js';",
    'src/main.ts': `import { Status, Limit, Id, Shape, Service } from './index.js';
Object.assign(Reflect, { metadata: (key: string, type: any) => () => console.log(key, [type].flat().map((each) => each?.name)) });
const Field = (): any => () => {};
@Field() class Order {
  @Field() status!: Status;
  @Field() id: Id = Limit.Max;
  @Field() shape?: Shape;
  @Field() note!: string | null;
  @Field() date!: Date;
  constructor(@Field() readonly service?: Service) {}
}
console.log(JSON.stringify(Object.entries(new Order())));`,
  };

  it.each([
    ['commonjs', { module: 'commonjs', target: 'es2021', strict: false }],
    ['commonjs', { module: 'nodenext', target: 'es2023' }],
    ['module', { module: 'nodenext', target: 'es2023', useDefineForClassFields: false }],
  ])('behaves as after tsc, in a %s package with %j', (type, options) => {
    const files = {
      'package.json': JSON.stringify({ type }),
      'base.json': `// A comment\n${tsconfig({ experimentalDecorators: true, emitDecoratorMetadata: true })}`,
      'tsconfig.json': tsconfig({ ...options, outDir: 'dist', rootDir: 'src', noCheck: true }, { extends: './base' }),
    };
    return withProgramFiles({ ...sources, ...files }, async (folder) => {
      const simulated = await simulate(folder, 'src/main.ts');
      execFileSync(process.execPath, [createRequire(import.meta.url).resolve('typescript/bin/tsc'), '-p', folder]);
      expect(simulated).toEqual(runOnNode(folder, 'dist/main.js'));
      expect(simulated[0]).toBe("design:type [ 'String' ]");
    });
  });
});
