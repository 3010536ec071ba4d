import { testOneRound } from './suites/one-round';

testOneRound('sqlite');
