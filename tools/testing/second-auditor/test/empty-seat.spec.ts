/** Checks that both implementations accept the same numbers of members in an epoch. */
import { randomBytes } from 'node:crypto';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { openEpoch } from '../fleet.mjs';

const NOW = Date.UTC(2026, 0, 1);

/** Returns each auditor's check of a fully signed epoch, under a policy with `size` seats. */
function createChecks(members: number, size: number, threshold: number) {
  const committee = { size: members, threshold };
  const fleet = new LocalFleet({ routers: members, committee, random: randomBytes, nowMs: NOW });
  fleet.startEpoch(NOW);
  const certificate = fleet.coordinator.state.epoch?.certificate;
  if (!certificate) throw new Error('the epoch is incomplete');
  const { policy } = fleet.view;
  const view = { ...fleet.view, policy: { ...policy, committee: { ...policy.committee, size } } };
  const parties = new Map(
    [...view.certificates].map(([id, party]) => [id, { ...party, public_key: Buffer.from(party.public_key) }]),
  );
  const bytes = Buffer.from(epochCertificateMessage.encode(certificate));
  return [() => verifyEpoch(view, certificate, NOW), () => openEpoch({ ...view, parties }, bytes, NOW)];
}

it.each([
  [3, 4, 2],
  [6, 7, 3],
])('accepts %i members for %i seats with threshold %i', (...committee) => {
  for (const check of createChecks(...committee)) expect(check).not.toThrow();
});

it.each([
  [5, 4, 2],
  [4, 5, 2],
  [5, 6, 3],
  [5, 7, 3],
  [1, 2, 1],
])('rejects %i members for %i seats with threshold %i', (...committee) => {
  for (const check of createChecks(...committee)) expect(check).toThrow('committee size');
});
