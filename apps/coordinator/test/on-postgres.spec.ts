/** Repeats on PostgreSQL the main suites that their own specs run on SQLite. */
import { testBudget } from './suites/budget';
import { testFleetAndEpochs } from './suites/fleet-and-epochs';
import { testOneRound } from './suites/one-round';
import { onPostgres } from './support/on-postgres';

onPostgres([testOneRound, testBudget, testFleetAndEpochs]);
