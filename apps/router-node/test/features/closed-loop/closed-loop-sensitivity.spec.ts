import { testClosedLoop } from './closed-loop';

testClosedLoop('recommended-exact');
