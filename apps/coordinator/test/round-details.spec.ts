import { testRoundDetails } from './suites/round-details';

testRoundDetails('sqlite');
