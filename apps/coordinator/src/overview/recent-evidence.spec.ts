import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type EvidenceKind } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { random } from '@secagg/test-support/random';
import { checkEvidence } from './recent-evidence';

const nowMs = Date.UTC(2026, 0, 1);
const { view } = new LocalFleet({ routers: 2, committee: { size: 1, threshold: 1 }, random, nowMs });
const party = partyId.parse('router-1');
const { serial = 0, public_key: publicKey = new Uint8Array() } = view.certificates.get(party) ?? {};

function createEvidence(kind: EvidenceKind): CoordinatorState['misbehaviour'] {
  return new Map([
    [kind, { id: '', evidence: new Uint8Array(), atMs: nowMs, proven: { kind, party, serial, publicKey } }],
  ]);
}

const state = { view, misbehaviour: createEvidence('two-contributions') };

it('reports evidence for seven days', () => {
  expect(checkEvidence(state, true, nowMs + 6.9 * DAY_MS)).toMatchObject([{ severity: 'due' }]);
  expect(checkEvidence(state, true, nowMs + 7 * DAY_MS)).toEqual([]);
});

it('names the party only to a reader who may see parties', () => {
  const mentions = [true, false].map((withNames) =>
    JSON.stringify(checkEvidence(state, withNames, nowMs)).includes(party),
  );
  expect(mentions).toEqual([true, false]);
});

it('clears when the party is revoked', () => {
  expect(checkEvidence({ ...state, view: { ...view, revoked: new Set([serial]) } }, true, nowMs)).toEqual([]);
});

it('does not repeat an invalid input', () => {
  expect(checkEvidence({ view, misbehaviour: createEvidence('invalid-input') }, true, nowMs)).toEqual([]);
});
