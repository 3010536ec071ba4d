import { formatEstimate } from '@secagg/dashboard/parts/format';
import { SUCCESS_BOUNDS } from '@secagg/dashboard/parts/measures';
import { estimateSuccess } from './prior-success';

it.each([
  [110, 0.01, '100 (97–100)'],
  [0.01, 110, '0 (0–3)'],
])('shows %d successes and %d failures as "%s"', (alpha, beta, text) => {
  expect(formatEstimate(estimateSuccess({ alpha, beta }), SUCCESS_BOUNDS.limit, SUCCESS_BOUNDS.max)).toBe(text);
});
