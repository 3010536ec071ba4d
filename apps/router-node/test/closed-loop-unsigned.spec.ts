/** Repeats the closed-loop test without a signed layout or periods. That spec omits them for this file's name. */
import './closed-loop-sensitivity.spec';
