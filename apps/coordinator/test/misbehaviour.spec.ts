import { testMisbehaviour } from './suites/misbehaviour';

testMisbehaviour('sqlite');
