/** Repeats the closed-loop test without a signed layout or periods. */
import { testClosedLoop } from './closed-loop';

testClosedLoop('unsigned-layout');
