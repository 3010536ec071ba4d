/** Repeats the closed-loop test without quotas or periods. */
import { testClosedLoop } from './closed-loop';

testClosedLoop('basic');
