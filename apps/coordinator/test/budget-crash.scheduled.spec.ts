import { testBudgetCrash } from './suites/budget-crash';

testBudgetCrash('sqlite');
