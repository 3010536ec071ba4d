/** Repeats the crashes of the coordinator on PostgreSQL. */
import { testBudgetCrash } from './suites/budget-crash';
import { testRestart } from './suites/restart';
import { onPostgres } from './support/on-postgres';

onPostgres([testRestart, testBudgetCrash]);
