import * as fc from 'fast-check';
import { codePoint } from './code-point';

it.each(['\0', '\ud7ff', '\ue000', '\u{10ffff}'])('includes the boundary %j', (character) => {
  expect(codePoint.canShrinkWithoutContext(character)).toBe(true);
});

it.each(['', 'ab', '\ud800', '\udfff', 1])('excludes %j', (value) => {
  expect(codePoint.canShrinkWithoutContext(value)).toBe(false);
});

it("retains fast-check's dangerous strings", async () => {
  expect(await fc.sample(fc.string({ unit: codePoint }), { numRuns: 2000, seed: 1 })).toContain('toString');
});
