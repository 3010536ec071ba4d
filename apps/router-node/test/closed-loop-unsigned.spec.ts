/** Repeats the closed-loop test without a signed layout or periods. */
import { testClosedLoop } from './suites/closed-loop';

testClosedLoop('unsigned-layout');
