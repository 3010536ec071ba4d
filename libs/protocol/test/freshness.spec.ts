/** Tests which freshness statements parties accept, and how parties stop and resume taking part. */
import { generateIdentityKey } from '@secagg/crypto';
import { type FreshnessProof } from '@secagg/schema';
import { freshnessMessage } from '@secagg/schema/internal/messages/freshness';
import { evolveFleet } from '../src/core/fleet/update-fleet';
import { announceRound } from '../src/core/coordinator/announce-round';
import { startEpoch } from '../src/core/coordinator/epochs';
import { createAuthority, signRoster } from '../src/core/fleet/authority';
import { type FleetDocuments } from '../src/core/fleet/fleet-view';
import {
  checkFresh,
  freshnessOf,
  lendFreshnessKey,
  signFreshness,
  signFreshnessWithKey,
  takeFreshness,
} from '../src/core/fleet/freshness';
import { takeSeat } from '../src/core/member/epochs';
import { type RouterState } from '../src/core/router/state';
import { signDocument } from '../src/core/wire/documents';
import { type LocalFleet } from '../src/local/local-fleet';
import { evolveRouter, routerRole } from '../src/core/router/role';
import { catchCode, now, plan, quietFleet, random, Scenario } from './support/scenario';

const HOUR_MS = 3_600_000;
const terms = { max_age_ms: 24 * HOUR_MS, grace_ms: HOUR_MS };
const freshFleet = (): LocalFleet => quietFleet(4, 2, 5, { policy: { freshness: terms } });
const lasting = (issuedAtMs: number, hours = 24) => ({ issuedAtMs, notAfterMs: issuedAtMs + hours * HOUR_MS });

/** Signs the next roster version, revoking the given serial numbers. */
function rosterAfter(fleet: LocalFleet, revokedSerials: number[] = []): FleetDocuments {
  const { policy } = fleet.view.documents;
  const { roster } = fleet.view;
  return {
    policy,
    roster: signRoster(fleet.authority, {
      version: roster.version + 1,
      issuedAtMs: now,
      notAfterMs: roster.not_after_ms,
      certificates: roster.certificates,
      revokedSerials,
    }),
  };
}

function lend(fleet: LocalFleet, request: Partial<Parameters<typeof lendFreshnessKey>[1]> = {}) {
  const { publicKey, secretKey } = generateIdentityKey(random);
  const key = lendFreshnessKey(fleet.authority, {
    serial: 1000,
    publicKey,
    notBeforeMs: now,
    notAfterMs: now + 90 * 24 * HOUR_MS,
    maxLifetimeMs: 24 * HOUR_MS,
    ...request,
  });
  return { key, secretKey };
}

describe('a freshness statement', () => {
  const fleet = freshFleet();
  const router = () => ({ ...fleet.routers[0].state });
  const take = (state: RouterState, proof: FreshnessProof, nowMs = now) => {
    for (const event of takeFreshness(state, proof, nowMs)) evolveRouter(state, event);
    return state;
  };
  const sign = (issuedAtMs: number, documents = fleet.view.documents) =>
    signFreshness(fleet.authority, documents, lasting(issuedAtMs));

  it('goes from fresh to grace to stale until it is renewed', () => {
    const state = take(router(), sign(now + 1000), now + 1000);
    const stateAt = (hours: number) => freshnessOf(state, now + 1000 + hours * HOUR_MS).state;
    expect([0, 24, 24.5, 25, 25.1].map(stateAt)).toEqual(['fresh', 'fresh', 'grace', 'grace', 'stale']);
    expect(catchCode(() => checkFresh(state, now + 25 * HOUR_MS))).toBeUndefined();
    expect(catchCode(() => checkFresh(state, now + 26 * HOUR_MS))).toBe('stale_documents');
    take(state, sign(now + 26 * HOUR_MS), now + 26 * HOUR_MS);
    expect(catchCode(() => checkFresh(state, now + 26 * HOUR_MS))).toBeUndefined();
  });

  it("expires at its own end time if that precedes the policy's limit", () => {
    const state = take(router(), signFreshness(fleet.authority, fleet.view.documents, lasting(now + 1, 2)), now + 1);
    expect(freshnessOf(state, now + 2.5 * HOUR_MS).state).toBe('grace');
  });

  it('is rejected if older, future-dated, expired or conflicting', () => {
    const state = take(router(), sign(now + HOUR_MS), now + HOUR_MS);
    const known = state.freshness;
    const rejectionCode = (proof: FreshnessProof, nowMs = now + HOUR_MS) => catchCode(() => take(state, proof, nowMs));
    expect(rejectionCode(sign(now))).toBe('policy');
    expect(rejectionCode(sign(now + 2 * HOUR_MS))).toBe('policy');
    expect(rejectionCode(signFreshness(fleet.authority, fleet.view.documents, lasting(now + HOUR_MS, 1)))).toBe(
      'policy',
    );
    expect(rejectionCode(sign(now + 2 * HOUR_MS), now + 50 * HOUR_MS)).toBe('expired');
    expect(rejectionCode(sign(now + HOUR_MS))).toBeUndefined();
    expect(state.freshness).toBe(known);
  });

  it('must be signed for this fleet by the authority or its delegate', () => {
    const rejectionCode = (proof: FreshnessProof) => catchCode(() => take(router(), proof, now + 1));
    const stranger = createAuthority('local', random);
    expect(rejectionCode(signFreshness(stranger, fleet.view.documents, lasting(now + 1)))).toBe('bad_signature');
    const elsewhere = { ...fleet.authority, fleet: 'elsewhere' };
    expect(rejectionCode(signFreshness(elsewhere, fleet.view.documents, lasting(now + 1)))).toBe('bad_signature');
    const lent = lend(fleet);
    const { statement } = signFreshness(
      { ...fleet.authority, secretKey: lent.secretKey },
      fleet.view.documents,
      lasting(now + 1),
    );
    expect(rejectionCode({ statement })).toBe('bad_signature');
    expect(rejectionCode({ key: lend({ ...fleet, authority: stranger } as LocalFleet).key, statement })).toBe(
      'bad_signature',
    );
    expect(rejectionCode({ key: lend(fleet).key, statement })).toBe('bad_signature');
    expect(rejectionCode({ key: lent.key, statement })).toBeUndefined();
  });

  it('must respect the limits of a delegated key', () => {
    const { authority, view } = fleet;
    const sign = (lent: ReturnType<typeof lend>, issuedAtMs: number, hours = 24) =>
      catchCode(() =>
        signFreshnessWithKey(authority.publicKey, view.fleet, lent, view.documents, lasting(issuedAtMs, hours)),
      );
    expect(sign(lend(fleet), now)).toBeUndefined();
    expect(sign(lend(fleet), now - 1)).toBe('policy');
    expect(sign(lend(fleet), now, 25)).toBe('policy');
    expect(sign(lend(fleet, { notAfterMs: now + HOUR_MS }), now, 2)).toBe('policy');
  });

  it('stops a party immediately if it names newer documents', () => {
    const newer = rosterAfter(fleet);
    const state = take(router(), sign(now + 1, newer), now + 1);
    expect(freshnessOf(state, now + 1).state).toBe('outdated');
    expect(catchCode(() => checkFresh(state, now + 1))).toBe('stale_documents');
    expect(catchCode(() => take(state, sign(now + 2), now + 2))).toBe('policy');
    state.view = evolveFleet(state.view, { type: 'fleet-updated', documents: newer });
    expect(freshnessOf(state, now + 1).state).toBe('fresh');
  });

  it('cannot be rolled back by a restart', () => {
    const role = routerRole(fleet.authority.publicKey);
    const restarted = role.restore(role.snapshot(take(router(), sign(now + 2, rosterAfter(fleet)))));
    expect(freshnessOf(restarted, now).state).toBe('outdated');
    expect(catchCode(() => take(restarted, sign(now + 1)))).toBe('policy');
  });

  it('is rejected if it names a different document with a known version', () => {
    const other = rosterAfter(fleet, [3]);
    const state = router();
    state.view = evolveFleet(state.view, { type: 'fleet-updated', documents: rosterAfter(fleet) });
    expect(catchCode(() => take(state, sign(now + 1, other), now + 1))).toBe('policy');
  });

  it('is ignored once its signing key is revoked', () => {
    const lent = lend(fleet);
    const stolen = (nowMs: number): FreshnessProof => {
      const body = freshnessMessage.decode(sign(nowMs).statement.body);
      const documents = body.documents.map((entry) => ({ ...entry, version: Number.MAX_SAFE_INTEGER }));
      return {
        key: lent.key,
        statement: signDocument(freshnessMessage, 'local', { ...body, documents }, lent.secretKey),
      };
    };
    const state = take(router(), stolen(now + 1), now + 1);
    expect(freshnessOf(state, now + 1).state).toBe('outdated');
    const revoking = rosterAfter(fleet, [1000]);
    state.view = evolveFleet(state.view, { type: 'fleet-updated', documents: revoking });
    expect(freshnessOf(state, now + 1).state).toBe('missing');
    expect(catchCode(() => take(state, stolen(now + 2), now + 2))).toBe('revoked');
    take(state, sign(now + 3, revoking), now + 3);
    expect(freshnessOf(state, now + 3).state).toBe('fresh');
  });

  it('may list documents that are unknown to this release', () => {
    const body = freshnessMessage.decode(sign(now + 1).statement.body);
    const documents = [{ name: 'catalogue', version: 7, hash: random(32) }, ...body.documents];
    const statement = signDocument(freshnessMessage, 'local', { ...body, documents }, fleet.authority.secretKey);
    expect(freshnessOf(take(router(), { statement }, now + 1), now + 1).state).toBe('fresh');
  });
});

describe('when the policy requires freshness statements', () => {
  const staleMs = now + 26 * HOUR_MS;

  it('stops a stale coordinator from announcing rounds or starting epochs', () => {
    const fleet = freshFleet();
    fleet.startEpoch(now);
    const { coordinator, cluster } = fleet;
    const announce = (nowMs: number) =>
      announceRound(coordinator.state, coordinator.context, { ...plan, cluster }, nowMs);
    expect(catchCode(() => announce(now))).toBeUndefined();
    expect(catchCode(() => announce(staleMs))).toBe('stale_documents');
    expect(catchCode(() => startEpoch(coordinator.state, HOUR_MS, staleMs))).toBe('stale_documents');
    fleet.renewFreshness(staleMs);
    expect(catchCode(() => announce(staleMs))).toBeUndefined();
  });

  it('stops a stale router from contributing to an otherwise valid round', () => {
    const fleet = freshFleet();
    fleet.startEpoch(now);
    // The coordinator has a fresh statement but withholds it.
    const [router] = fleet.routers;
    const stale = router.state.freshness;
    fleet.renewFreshness(staleMs);
    router.state.freshness = stale;
    const scenario = new Scenario(fleet, {}, staleMs);
    expect(catchCode(() => router.check(fleet.coordinator.open(scenario.key), staleMs))).toBe('stale_documents');
    delete router.state.freshness;
    expect(catchCode(() => router.check(fleet.coordinator.open(scenario.key), staleMs))).toBe('stale_documents');
  });

  it('lets a stale member only finish reported rounds and abort', () => {
    const fleet = freshFleet();
    fleet.startEpoch(now);
    const [member] = fleet.members;
    const [frozen, ...others] = fleet.members;
    const scenario = new Scenario(fleet).contribute();
    fleet.coordinator.tick(scenario.closeMs);
    const seat = {
      kind: 'seat',
      epoch: 9,
      policy_version: 1,
      roster_version: 1,
      threshold: 2,
      sealing_suite: 'hpke-x25519-sha256-aes256gcm',
      not_after_ms: staleMs + HOUR_MS,
    } as never;
    expect(catchCode(() => takeSeat(member.state, member, seat, random, staleMs))).toBe('stale_documents');
    expect(catchCode(() => frozen.work(fleet.coordinator, staleMs))).toBe('stale_documents');
    for (const other of others) other.work(fleet.coordinator, scenario.closeMs);
    // The member reports in time, so it can still vote after its statement becomes stale.
    frozen.work(fleet.coordinator, scenario.closeMs);
    fleet.coordinator.tick(scenario.closeMs);
    frozen.work(fleet.coordinator, staleMs);
    expect(scenario.round.votes.size).toBe(1);

    const open = new Scenario(fleet, {}, now + HOUR_MS);
    fleet.coordinator.tick(open.closeMs);
    for (const staleMember of fleet.members) staleMember.work(fleet.coordinator, staleMs);
    expect(open.round.phase).toBe('aborted');
  });
});

it('runs rounds without statements if the policy does not require them', () => {
  const fleet = quietFleet(4, 2, 5);
  expect(freshnessOf(fleet.routers[0].state, now)).toEqual({ state: 'not_required' });
  const scenario = new Scenario(fleet).contribute().finish();
  expect(scenario.round.phase).toBe('published');
});
