/**
 * Tests how the coordinator rejects a quarantined router, and how the router responds (docs/design/protocol.md,
 * "Collecting" and "Checks by a router").
 */
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { SecaggError, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { quarantineMessage } from '@secagg/schema/internal/messages/round';
import { quarantinedUntil, receiveQuarantine } from '../src/core/router/check-round';
import { signDocument } from '../src/core/wire/documents';
import { LocalFleet } from '../src/local/local-fleet';
import { type LocalRouter } from '../src/local/local-router';
import { convict } from './support/conviction';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, random, Scenario } from './support/scenario';

const noise = {
  privacy: { unit: 'request', rho: 0.5, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 2,
} as const;

function start(quarantine_rounds?: number) {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random,
    nowMs: now,
    ...(quarantine_rounds === undefined ? {} : { cluster: { quarantine_rounds } }),
  });
  return { fleet, liar: fleet.routers[0] };
}

const spent = ({ state, limits }: LocalRouter): number => ledgerBalance(state.ledger, limits.budget, now).spentUnits;

/** Sends a contribution and returns the coordinator's rejection. */
function catchRejection(scenario: Scenario, router: LocalRouter): SecaggError {
  try {
    router.send(scenario.fleet.coordinator, scenario.key, scenario.build(router));
  } catch (error) {
    if (error instanceof SecaggError) return error;
    throw error;
  }
  throw new Error('expected the contribution to be rejected');
}

/** Signs a quarantine notice with the coordinator's key and the given changes. */
function signNotice(scenario: Scenario, router: LocalRouter, untilRound: number, change: object = {}): string {
  const { fleet, config, round } = scenario;
  const { identity } = fleet.coordinator.context;
  const notice = {
    v: 1 as const,
    fleet: config.fleet,
    cluster: config.cluster,
    round: config.round,
    config_hash: round.verified.configHash,
    router: router.identity.id,
    coordinator: identity.id,
    until_round: untilRound as never,
    ...change,
  };
  return base64(signDocument(quarantineMessage, config.fleet, notice, identity.secretKey));
}
const base64 = (signed: Signed): string => Buffer.from(signedMessage.encode(signed)).toString('base64');
const decodeNotice = (notice: string): Signed => signedMessage.decode(new Uint8Array(Buffer.from(notice, 'base64')));

const deliverNotice = (router: LocalRouter, scenario: Scenario, notice: unknown): void =>
  router.commit(receiveQuarantine(router.state, router, scenario.key, notice));
const includedIn = (scenario: Scenario): string[] =>
  scenario.audit().set.groups.flatMap(({ members }) => members.map(({ header }) => header.router));
const joins = (router: LocalRouter, scenario: Scenario): string | undefined =>
  catchCode(() => router.check(scenario.fleet.coordinator.open(scenario.key), now));

it('rejects a convicted router while its key is current, and continues without it', () => {
  const { fleet, liar } = start(2);
  const acquit = convict(fleet.coordinator.state, liar.identity.id);
  const scenario = new Scenario(fleet, noise);
  const { code, details } = catchRejection(scenario, liar);
  expect({ code, details }).toEqual({
    code: 'quarantined',
    details: {
      party: liar.identity.id,
      round: 1,
      untilRound: 2,
      check: 'standing.quarantine',
      notice: signNotice(scenario, liar, 2),
    },
  });
  const { round } = scenario.contribute(fleet.routers.slice(1)).finish();
  expect(round.phase).toBe('published');
  expect([...round.accepted.keys()]).toEqual(fleet.routers.slice(1).map(({ identity }) => identity.id));
  expect(catchRejection(new Scenario(fleet, noise), liar).details.untilRound).toBe(3);
  acquit();
  const after = new Scenario(fleet, noise);
  expect(after.config.round).toBe(3);
  expect(after.contribute().finish().round.accepted.size).toBe(4);
});

it('honours a contribution accepted before the quarantine began', () => {
  const { fleet, liar } = start(2);
  const scenario = new Scenario(fleet, noise);
  const bytes = scenario.build(liar);
  const receipt = fleet.coordinator.contribute(scenario.key, bytes);
  convict(fleet.coordinator.state, liar.identity.id);
  expect(fleet.coordinator.contribute(scenario.key, bytes)).toEqual(receipt);
  expect(includedIn(scenario.contribute(fleet.routers.slice(1)).finish())).toEqual(
    fleet.routers.map(({ identity }) => identity.id),
  );
});

it('charges the rejected round until its outcome, and no skipped round', () => {
  const { fleet, liar } = start(3);
  const acquit = convict(fleet.coordinator.state, liar.identity.id);
  const rejected = new Scenario(fleet, noise);
  deliverNotice(liar, rejected, catchRejection(rejected, liar).details.notice);
  // A malicious coordinator may have retained the contribution, so the rejection alone refunds nothing.
  expect(spent(liar)).toBeGreaterThan(0);
  rejected.contribute(fleet.routers.slice(1)).finish();
  expect(liar.settle(fleet.coordinator, rejected.key, now)?.outcome).toBe('left_out');
  expect(spent(liar)).toBe(0);
  for (const round of [2, 3]) {
    expect(quarantinedUntil(liar.state, fleet.cluster)).toBe(3);
    const scenario = new Scenario(fleet, noise);
    expect(scenario.config.round).toBe(round);
    expect(joins(liar, scenario)).toBe('quarantined');
    expect(catchCode(() => scenario.build(liar))).toBe('quarantined');
    expect(spent(liar)).toBe(0);
    scenario.contribute(fleet.routers.slice(1)).finish();
  }
  acquit();
  const back = new Scenario(fleet, noise).contribute().finish();
  expect(includedIn(back)).toContain(liar.identity.id);
  expect(liar.settle(fleet.coordinator, back.key, now)?.outcome).toBe('included');
  expect(quarantinedUntil(liar.state, fleet.cluster)).toBeUndefined();
});

it('caps the quarantine at the length that the policy allows', () => {
  const { fleet, liar } = start(3);
  const first = new Scenario(fleet, noise);
  first.build(liar);
  deliverNotice(liar, first, signNotice(first, liar, Number.MAX_SAFE_INTEGER));
  expect(quarantinedUntil(liar.state, fleet.cluster)).toBe(3);
  expect([2, 3, 4].map(() => joins(liar, new Scenario(fleet, noise)))).toEqual([
    'quarantined',
    'quarantined',
    undefined,
  ]);
});

it('ignores notices that are not signed for this router and round', () => {
  const { fleet, liar } = start(3);
  const first = new Scenario(fleet, noise);
  first.build(liar);
  const notice = signNotice(first, liar, 3);
  const { body, signature } = decodeNotice(notice);
  const forged = [
    undefined,
    3,
    '',
    'nonsense',
    notice.repeat(10),
    base64({ body, signature: new Uint8Array(64) }),
    base64({ body: decodeNotice(signNotice(first, liar, 4)).body, signature }),
    signNotice(first, fleet.routers[1], 3),
    signNotice(first, liar, 3, { round: 2 }),
    signNotice(first, liar, 3, { config_hash: new Uint8Array(32) }),
    signNotice(first, liar, 3, { coordinator: liar.identity.id }),
    // This notice ends before the round that it was issued in.
    signNotice(new Scenario(fleet, noise), liar, 1),
  ];
  for (const forgery of forged) deliverNotice(liar, first, forgery);
  expect(liar.state.quarantines.size).toBe(0);
  deliverNotice(liar, first, notice);
  expect(quarantinedUntil(liar.state, fleet.cluster)).toBe(3);
});

it('ignores quarantine if the policy lacks or drops it', () => {
  const without = start();
  const scenario = new Scenario(without.fleet, noise);
  scenario.build(without.liar);
  deliverNotice(without.liar, scenario, signNotice(scenario, without.liar, 3));
  expect(quarantinedUntil(without.liar.state, without.fleet.cluster)).toBeUndefined();
  expect(joins(without.liar, new Scenario(without.fleet, noise))).toBeUndefined();

  const { fleet, liar } = start(3);
  const first = new Scenario(fleet, noise);
  first.build(liar);
  deliverNotice(liar, first, signNotice(first, liar, 3));
  expect(joins(liar, new Scenario(fleet, noise))).toBe('quarantined');
  distribute(
    fleet,
    nextDocuments(fleet, {
      policy: ({ clusters }) => ({ clusters: clusters.map(({ quarantine_rounds: _given_up, ...cluster }) => cluster) }),
    }),
  );
  fleet.startEpoch(now);
  expect(joins(liar, new Scenario(fleet, noise))).toBeUndefined();
});
