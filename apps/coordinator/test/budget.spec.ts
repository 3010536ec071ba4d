import { testBudget } from './suites/budget';

testBudget('sqlite');
