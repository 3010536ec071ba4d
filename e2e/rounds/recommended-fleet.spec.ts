/** The audited round that `npm test` runs, with the default input. */
import { testRecommendedRound } from '../support/recommended-round';

jest.setTimeout(600_000);

describe('with --input requests', () => {
  testRecommendedRound('requests');
});
