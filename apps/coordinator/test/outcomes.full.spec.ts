import { testOutcomes } from './suites/outcomes';

testOutcomes('sqlite');
