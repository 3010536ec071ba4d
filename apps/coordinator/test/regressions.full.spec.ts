import { testRegressions } from './suites/regressions';

testRegressions('sqlite');
