import { testRetention } from './suites/retention';

testRetention('sqlite');
