import { testPlans } from './suites/plans';

testPlans('sqlite');
