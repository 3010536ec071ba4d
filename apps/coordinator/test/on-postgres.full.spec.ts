/** Repeats on PostgreSQL the suites that on-postgres.spec.ts omits. */
import { testMisbehaviour } from './suites/misbehaviour';
import { testOutcomes } from './suites/outcomes';
import { testPlans } from './suites/plans';
import { testProofs } from './suites/proofs';
import { testRegressions } from './suites/regressions';
import { testRejections } from './suites/rejections';
import { testRetention } from './suites/retention';
import { testRoundDetails } from './suites/round-details';
import { onPostgres } from './support/on-postgres';

onPostgres([
  testOutcomes,
  testRejections,
  testPlans,
  testRetention,
  testRegressions,
  testMisbehaviour,
  testProofs,
  testRoundDetails,
]);
