import * as fc from 'fast-check';
import { type Remedy } from './condition';
import { outlineProblem } from './outline';
import { renderCondition } from './render';

const outline = (detail: string, ...remedies: Remedy[]) =>
  outlineProblem(
    renderCondition(
      { reason: 'no_seat', title: 'A seat is empty', severity: 'due', detail, remedies, supersedes: [] },
      { actors: ['operator'], quote: String },
    ),
  );

it('divides facts at semicolons outside brackets and quotation marks', () => {
  expect(outline('a (b; c); "d; e" and `f; g`; h').facts).toEqual(['a (b; c)', '"d; e" and `f; g`', 'h']);
});

it('retains every character of the facts', async () => {
  const details = fc.string({ unit: fc.constantFrom('a', '; ', ';', '(', ')', '"', '`') });
  await fc.assert(
    fc.asyncProperty(details, async (detail) => expect(outline(detail).facts.join('; ')).toBe(detail)),
    { seed: 1 },
  );
});

it('recommends the first remedy together with its later steps', () => {
  const { recommended, alternatives } = outline(
    'cause',
    { actor: 'authority', text: 'sign it', command: ['sign'] },
    { actor: 'operator', text: 'then publish it', command: ['publish'] },
    { actor: 'operator', text: 'or revoke it' },
    { actor: 'operator', text: 'then wait' },
  );
  expect(recommended).toMatchObject([
    { text: "ask the fleet's authority to sign it", command: 'secagg sign', is_own: false },
    { text: 'then publish it', command: 'secagg publish', is_own: true },
  ]);
  expect(alternatives.map(({ text }) => text)).toEqual(['revoke it', 'then wait']);
});

it("outlines an earlier release's problem", () => {
  expect(outlineProblem({ reason: 'no_seat', detail: 'cause', action: 'fix it', command: 'secagg fix' })).toMatchObject(
    {
      title: 'No seat',
      recommended: [{ text: 'fix it', command: 'secagg fix' }],
      alternatives: [],
    },
  );
});
