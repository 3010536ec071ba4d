import { testRestart } from './suites/restart';

testRestart('sqlite');
