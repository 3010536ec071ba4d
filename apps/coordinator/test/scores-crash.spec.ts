import { testScoresCrash } from './suites/scores-crash';

testScoresCrash('sqlite');
