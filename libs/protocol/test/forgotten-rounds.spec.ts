/** Checks which published rounds a router charges after it has lost state, against the router that lost nothing. */
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { auditTranscript } from '../src';
import { type OpenedRound } from '../src/core/result/audited-round';
import { evolveRouter, routerRole } from '../src/core/router/role';
import { type RouterState } from '../src/core/router/state';
import { LocalFleet } from '../src/local/local-fleet';
import { chargeForgottenRound } from '../src/core/router/forgotten-rounds';
import { findMark } from '../src/core/router/mark';
import { now, random } from './support/scenario';

const ROUND_MS = 5000;
const plan = {
  keys: ['a:b'],
  fields: defaultFields(),
  maxRequestsPerRouter: 5,
  minParticipantsPerGroup: 2,
  maxParticipants: 2,
  privacy: { unit: 'request' as const, rho: 0.01, deltaInverse: 100_000 },
  sendDelayMs: 0,
  durationMs: 1000,
};
const fleet = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random, nowMs: now });
const [router, other, absent] = fleet.routers;
const role = routerRole(fleet.authority.publicKey);
const copy = (state: RouterState): RouterState => role.restore(decodeCanonical(encodeCanonical(role.snapshot(state))));
const original = copy(router.state);
const rounds: OpenedRound[] = [];
const laterMs = now + 100 * ROUND_MS;

const getBalance = ({ ledger }: RouterState, atMs = laterMs) =>
  ledgerBalance(ledger, { units: 1, window: { days: 30 } }, atMs);

function charge(state: RouterState, { identity = router.identity, atMs = laterMs } = {}): RouterState {
  for (const round of [...rounds].reverse())
    for (const event of chargeForgottenRound(state, identity, round, atMs)) evolveRouter(state, event);
  return state;
}

beforeAll(() => {
  fleet.startEpoch(now);
  for (let nowMs = now; rounds.length < 22; nowMs += ROUND_MS) {
    const { coordinator } = fleet;
    const { key } = fleet.announce(plan, nowMs);
    for (const sender of [router, other])
      sender.send(coordinator, key, sender.contribution(coordinator, key, new Float64Array(3), nowMs));
    for (let turn = 0; turn < 5; turn++) {
      coordinator.tick(nowMs + 1500);
      for (const member of fleet.members) member.work(coordinator, nowMs + 1500);
    }
    router.settle(coordinator, key, nowMs + 2000);
    rounds.push(auditTranscript(fleet.authority.publicKey, coordinator.transcript(key)) as OpenedRound);
  }
});

describe('after a rollback', () => {
  it('recovers the lost balance and mark, beyond the budget', () => {
    const state = charge(copy(original));
    expect(getBalance(state)).toEqual(getBalance(router.state));
    expect(getBalance(state).rounds).toBe(22);
    expect(findMark(state)).toBe(findMark(router.state));
  });

  it('charges nothing again after a snapshot', () => {
    expect(getBalance(charge(copy(charge(copy(original)))))).toEqual(getBalance(router.state));
  });

  it('does not count rounds that have left the window', () => {
    const atMs = now + 400 * DAY_MS;
    expect(getBalance(charge(copy(original), { atMs }), atMs).spentUnits).toBe(0);
  });

  it('dates a charge when it is found, if its epoch is still open', () => {
    const atMs = now + 3 * DAY_MS;
    const state = charge(copy(original), { atMs });
    expect([30, 31].map((days) => getBalance(state, atMs + days * DAY_MS).rounds)).toEqual([22, 0]);
  });

  it('dates a charge that is found later one day after its epoch', () => {
    const erasedAtMs = rounds[0].round.epoch.body.not_after_ms + DAY_MS;
    const state = charge(copy(original), { atMs: erasedAtMs + 10 * DAY_MS });
    expect([30, 31].map((days) => getBalance(state, erasedAtMs + days * DAY_MS).rounds)).toEqual([22, 0]);
  });

  it('skips the rounds that a restore has assumed', () => {
    const state = copy(original);
    const atMs = now + 19.5 * ROUND_MS - fleet.view.policy.clock_tolerance_ms;
    evolveRouter(state, { type: 'restored', atMs, units: 0 });
    expect(charge(state).forgotten?.map(({ round }) => round)).toEqual([21, 22]);
  });
});

it('skips rounds whose participation was dropped after a normal charge', () => {
  const state = copy(router.state);
  expect(state.participations.size).toBeLessThan(rounds.length);
  expect(charge(state).forgotten).toBeUndefined();
});

it('skips rounds that lack the router', () => {
  expect(charge(copy(absent.state), { identity: absent.identity }).forgotten).toBeUndefined();
});

it('skips rounds in which another key used the same name', () => {
  const identity = { ...absent.identity, id: router.identity.id };
  expect(charge(copy(original), { identity }).forgotten).toBeUndefined();
});
