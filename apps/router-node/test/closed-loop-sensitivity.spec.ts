import { testClosedLoop } from './suites/closed-loop';

testClosedLoop('recommended-exact');
