/** Repeats on PostgreSQL the suites that their own specs run on SQLite. */
import { testBudget } from './suites/budget';
import { testFleetAndEpochs } from './suites/fleet-and-epochs';
import { testMisbehaviour } from './suites/misbehaviour';
import { testOneRound } from './suites/one-round';
import { testOutcomes } from './suites/outcomes';
import { testPlans } from './suites/plans';
import { testProofs } from './suites/proofs';
import { testRegressions } from './suites/regressions';
import { testRejections } from './suites/rejections';
import { testRetention } from './suites/retention';
import { testRoundDetails } from './suites/round-details';
import { onPostgres } from './support/on-postgres';

onPostgres([
  testOneRound,
  testOutcomes,
  testRejections,
  testPlans,
  testBudget,
  testFleetAndEpochs,
  testRetention,
  testRegressions,
  testMisbehaviour,
  testProofs,
  testRoundDetails,
]);
