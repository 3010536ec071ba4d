import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { createProvenLayout } from './catalogue';

it.each([100, 1024, 5000])('exceeds a dimension of %i by less than one pair', (dimension) => {
  const layout = createProvenLayout(dimension, 1000);
  const { length } = buildSignedFields(layout);
  const excess = Number(layout.pairs?.models.length) * length - dimension;
  expect(excess).toBeGreaterThanOrEqual(0);
  expect(excess).toBeLessThan(length);
});
