/** Reports recent evidence of misbehaviour, other than invalid inputs, which have their own condition. */
import { type Condition } from '@secagg/conditions/condition';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { misbehaviourProven } from '../conditions/router-conditions';

const REPORTED_FOR_MS = 7 * DAY_MS;

type Evidence = Pick<CoordinatorState, 'misbehaviour' | 'view'>;

/** @param withNames Whether the caller may see the parties. The severity never depends on it. */
export function checkEvidence({ misbehaviour, view }: Evidence, withNames: boolean, nowMs: number): Condition[] {
  const recent = [...misbehaviour.values()].flatMap(({ proven, atMs }) => {
    if (proven.kind === 'invalid-input' || nowMs - atMs >= REPORTED_FOR_MS) return [];
    const current = view.certificates.get(proven.party as PartyId);
    // A renewal gives the same key a new serial number.
    const serial = current && sameBytes(current.public_key, proven.publicKey) ? current.serial : proven.serial;
    return view.revoked.has(serial) || (current && view.revoked.has(current.serial)) ? [] : [proven];
  });
  if (recent.length === 0) return [];
  const parties = [...new Set(recent.map(({ party }) => party))].sort();
  const kinds = [...new Set(recent.map(({ kind }) => kind))].sort();
  return [misbehaviourProven({ count: parties.length, kinds, names: withNames ? parties : [] })];
}
