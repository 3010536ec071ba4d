/** Names that earlier releases exported. */
import { canBeAccidental } from './accountability/evidence/verify-evidence';
import { getCarriedUnitsLimit } from './core/round/budget';
import { isSameDecision } from './core/round/decision';

/** @deprecated Use `canBeAccidental`. */
export const isByAccident = canBeAccidental;

/** @deprecated Use `getCarriedUnitsLimit`. */
export const mostCarriedInto = getCarriedUnitsLimit;

/** @deprecated Use `isSameDecision`. */
export const decideTheSame = isSameDecision;
