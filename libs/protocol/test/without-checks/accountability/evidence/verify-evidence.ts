/** With the check disabled, a second statement is accepted like the first. */
import { type ProblemCode, SecaggError } from '@secagg/schema';
import {
  type Accusation,
  evidenceOfTwo,
  ProvenMisbehaviour,
} from '../../../../src/accountability/evidence/verify-evidence';
import { type CheckName } from '../../../../src/core/checks/names';
import { type FleetView } from '../../../../src/core/fleet/fleet-view';
import { isSwitchedOff } from '../../../support/disabled-checks';

export function refuseSecond(
  check: CheckName,
  view: FleetView,
  accusation: Accusation,
  code: ProblemCode,
  message: string,
  details: SecaggError['details'],
): void {
  if (isSwitchedOff(check)) return;
  const evidence = evidenceOfTwo(view, accusation);
  const all = { ...details, party: accusation.party, check };
  throw evidence ? new ProvenMisbehaviour(code, message, all, evidence) : new SecaggError(code, message, all);
}
