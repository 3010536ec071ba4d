/** Names that earlier releases exported. */
import { canBeAccidental } from './accountability/evidence/verify-evidence';
import { getCarriedUnitsLimit } from './core/round/budget';
import { isSameDecision } from './core/round/decision';

/** @deprecated This helper is not part of the documented API. Its internal name is `canBeAccidental`. */
export const isByAccident = canBeAccidental;

/** @deprecated This helper is not part of the documented API. Its internal name is `getCarriedUnitsLimit`. */
export const mostCarriedInto = getCarriedUnitsLimit;

/** @deprecated This helper is not part of the documented API. Its internal name is `isSameDecision`. */
export const decideTheSame = isSameDecision;
