import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { findTermsConflict } from '../src/cohorts/cohort-sums';

function createPart(fleet: string, measures?: object, carry = false) {
  const pairs = {
    models: ['m'],
    maxRequests: 2500,
    quotas: true,
    maxScores: 250,
    minimum: { routers: 3, requests: 400, measures },
    carry,
  };
  const fields = buildSignedFields(createSignedLayout({ measures: ['success', 'quality', 'cost'], pairs }));
  return { fields, rounds: [{ fleet }] } as Parameters<typeof findTermsConflict>[0][number];
}

it('names the cohorts that lack a minimum per measure', () => {
  expect(findTermsConflict([createPart('east', {}), createPart('west')])).toMatch(
    /\(east\).*without them \(west\).*fleet upgrade/,
  );
});

it('gives cohorts with different caps the same fields', () => {
  const parts = [createPart('east', { cost: 500 }), createPart('west', { cost: 900 })];
  expect([findTermsConflict(parts), parts[0].fields]).toEqual([undefined, parts[1].fields]);
});

it('names the cohorts that do not carry totals', () => {
  expect(findTermsConflict([createPart('east', {}, true), createPart('west', {})])).toMatch(
    /carry totals \(east\).*do not \(west\).*--carry/,
  );
});
