/** Repeats the closed-loop test with periods and a signed layout. That spec enables them for this file's name. */
import './closed-loop-sensitivity.spec';
