import * as v from 'valibot';
import { expect, it } from 'vitest';
import { describeShape } from './shape.ts';

const count = v.pipe(v.number(), v.minValue(0));

it('gives different descriptions to schemas that accept different documents', () => {
  const fields = [
    v.string(),
    v.optional(v.string()),
    v.nullable(v.string()),
    v.pipe(v.string(), v.regex(/a/)),
    v.pipe(v.string(), v.regex(/b/)),
    count,
    v.pipe(count, v.maxValue(1)),
    v.pipe(v.number(), v.minValue(1), v.maxValue(1)),
    v.literal(1),
    v.literal('1'),
    v.picklist(['a']),
    v.picklist(['a', 'b']),
    v.array(v.string()),
    v.array(count),
    v.tuple([count]),
    v.tuple([count, count]),
    v.record(v.string(), count),
    v.record(v.string(), v.string()),
    v.union([count, v.string()]),
    v.union([count, v.null()]),
    v.variant('kind', [v.object({ kind: v.literal('a') })]),
    v.variant('kind', [v.object({ kind: v.literal('a'), count })]),
    v.pipe(v.unknown(), v.object({ a: count })),
    v.pipe(v.unknown(), v.object({ b: count })),
  ];
  const shapes = fields.map((field) => describeShape(v.object({ list: v.array(v.object({ field })) })));
  expect(new Set(shapes).size).toBe(fields.length);
});

it('ignores the order of fields and of choices', () => {
  expect(describeShape(v.object({ a: count, b: v.picklist(['x', 'y']) }))).toBe(
    describeShape(v.object({ b: v.picklist(['y', 'x']), a: count })),
  );
});
