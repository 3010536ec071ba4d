/**
 * Violates one rule of an announcement at a time. Many checks overlap and share the code `policy`, so only the message
 * shows that a particular check still exists. announcement-limits.slow.spec.ts tests the numeric bounds under each layout.
 */
import { emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { buildWatchKeys, MAX_WATCH_KEYS } from '@secagg/schema/internal/signal/watch-keys';
import { checkRoundTime, roundToAbort } from '../src/core/round/verified-round';
import { checkRoundBounds } from '../src/core/router/round-bounds';
import { type RouterState } from '../src/core/router/state';
import { type Changes, createRound } from './support/altered-announcement';
import { now } from './support/scenario';
import { flip } from './support/tamper';

const round = createRound({});
const { config, epoch, view } = round;
const endMs = epoch.body.not_after_ms;
const toleranceMs = view.policy.clock_tolerance_ms;
const revoke = (party: string) => ({ ...view, revoked: new Set([view.certificates.get(party as never)!.serial]) });

describe('every party', () => {
  const withCapacity = (max_participants: number) => ({
    round: { groups: 2, max_participants },
    layout: { max_participants },
  });

  // Each function returns the last valid value for 0, and the first invalid value for 1.
  it.each<[string, (excess: number) => Changes]>([
    ['at least 3 groups', (excess) => ({ round: { groups: 3 - excess, combination: 'median' } })],
    ['participant limit is too low', (excess) => withCapacity(8 - excess)],
  ])('reports "%s" exactly beyond the limit', (problem, change) => {
    expect(() => round.verify(change(0))).not.toThrow();
    expect(() => round.verify(change(1))).toThrow(problem);
  });

  it.each<[string, Changes, string]>([
    ['another epoch hash', { round: { epoch_hash: flip(epoch.hash) } }, 'different epoch'],
    ['another epoch number', { round: { epoch: 2 as never } }, 'different epoch'],
    ['an expired epoch', { round: { round_time_ms: endMs + 1 } }, 'epoch has expired'],
    ['an unlisted cluster', { round: { cluster: 'cd'.repeat(32) as never } }, 'does not include this cluster'],
    ['another fleet', { round: { fleet: 'other' } }, 'different fleet'],
    ['an unlisted version', { policy: { protocol_versions: [2] } }, 'version 1'],
    ['sampling without version 2', { round: { start_ms: 0 }, privacy: { sampling_ppm: 10_000 } }, 'version 2'],
    ['an unlisted suite', { policy: { suites: ['rlwe-4096'] } }, 'suite pad'],
    [
      'too small a suite',
      { round: { suite: 'rlwe-2048' }, layout: { word_bits: 47 }, policy: { suites: ['rlwe-2048'] } },
      'does not support',
    ],
    ['an unlisted unit', { cluster: { privacy_units: ['router'] } }, 'unit request'],
    [
      'examples without a vector',
      { privacy: { unit: 'example' }, cluster: { privacy_units: ['example'] } },
      'vector round',
    ],
    [
      'sampled routers',
      { privacy: { unit: 'router', sampling_ppm: 10_000 }, policy: { protocol_versions: [2] } },
      'require the privacy unit request',
    ],
    ['unrequested proofs', { round: { verified_inputs: { max_scored_per_router: 1 } } }, 'does not enable'],
    ['an unsigned period', { round: { start_ms: 0 } }, 'it has a period'],
    ['an unsigned input', { layout: { input: 'requests' } }, 'its input'],
  ])('rejects %s', (_, changes, problem) => expect(() => round.verify(changes)).toThrow(problem));

  it.each([1, -1])('tolerates only a limited clock error with the sign %d', (sign) => {
    expect(() => checkRoundTime(view, round, now + sign * toleranceMs)).not.toThrow();
    expect(() => checkRoundTime(view, round, now + sign * (toleranceMs + 1))).toThrow('too far from this clock');
  });
});

describe('a member that is asked to abort', () => {
  const check = (changes: Changes, known = view) => roundToAbort(known, epoch, round.announce(changes), now);

  it('accepts a round that violates the policy', () => {
    expect(check({ round: { round_time_ms: now + toleranceMs, policy_version: 9 } }).key).toBe(round.key);
  });

  it('rejects a future round', () => {
    expect(() => check({ round: { round_time_ms: now + toleranceMs + 1 } })).toThrow('in the future');
  });

  it('rejects another epoch', () => {
    expect(() => check({ round: { epoch_hash: flip(epoch.hash) } })).toThrow('different epoch');
  });

  it('rejects a coordinator that a later roster revokes', () => {
    const later = { ...revoke('coordinator'), roster: { ...view.roster, version: 2 }, previous: view };
    expect(() => check({}, later)).toThrow('revoked');
  });
});

describe('a router', () => {
  const later = { ...view, roster: { ...view.roster, version: 2, issued_at_ms: now + 1 }, previous: view };

  it.each<[string, Changes, string]>([
    ['documents that a member would still accept', { state: { view: later } }, 'older than the latest'],
    ['rounds after its revocation', { state: { view: revoke('router-4') } }, 'revoked'],
    ['a cluster that omits it', { cluster: { members: view.policy.committee.candidates } }, 'not a member'],
    ['a repeated round', { state: { highestRound: new Map([[config.cluster, config.round]]) } }, 'not above'],
    [
      'a round that only its ledger remembers',
      { state: { ledger: { ...emptyLedger(), latestRounds: new Map([[config.cluster, config.round]]) } } },
      'already charged',
    ],
    ['a distant round', { round: { round: (2 ** 33) as never } }, 'too far above'],
    ['a round before its restore', { state: { restoredAtMs: now - toleranceMs } }, 'restored'],
    ['a unit other than its own', { privacy: { unit: 'router' } }, 'expected privacy unit'],
    ['a minimum above the roster', { round: { min_participants_per_group: 6 } }, 'at most 5 routers'],
  ])('rejects %s', (_, changes, problem) => expect(() => round.checkAsRouter(changes)).toThrow(problem));

  it('accepts a minimum that requires every router', () => {
    expect(round.checkAsRouter({ round: { min_participants_per_group: 5 } }).key).toBe(round.key);
  });

  it('limits only the watched pairs', () => {
    const [watched] = buildWatchKeys(['a', 'b']);
    const check = (count: number) => {
      const keys = [...config.layout.keys, ...Array<string>(count).fill(watched)];
      checkRoundBounds({ ...round, config: { ...config, layout: { ...config.layout, keys } } });
    };
    expect(() => check(MAX_WATCH_KEYS)).not.toThrow();
    expect(() => check(MAX_WATCH_KEYS + 1)).toThrow('watched pairs');
  });
});

describe('with signed pairs', () => {
  const pairs = { models: ['a', 'b'], maxRequests: 100, minimum: { routers: 3, requests: 40 } };
  const layout = createSignedLayout({ measures: ['success'], pairs });
  const signed = createRound({ privacy_units: ['request'], layout });
  const period = { cluster: { periods: { min_ms: 1000 } }, round: { start_ms: now - 1000 } };

  it.each<[string, Changes]>([
    ['its input', { cluster: { layout: { ...layout, input: 'signals' } } }],
    ['limit per pair', { layout: { max_requests_per_pair: 99 } }],
    ['minimum per pair', { layout: { pair_minimum: { routers: 2, requests: 40 } } }],
    ['signs version 1', { cluster: { layout: { ...layout, version: undefined } } }],
    ['fields differ', { cluster: { layout: createSignedLayout({ measures: ['success', 'quality'], pairs }) } }],
    ['pairs differ', { layout: { keys: ['a:general', 'c:general'] } }],
    ['sum of the limits', { layout: { max_requests_per_router: 199 } }],
    ['applies to one sum', { round: { groups: 2 } }],
    ['got 0 ms', { cluster: period.cluster }],
    ['got 999 ms', { ...period, round: { start_ms: now - 999 } }],
    ['minimum of 4 routers', { ...period, round: { ...period.round, min_participants_per_group: 3 } }],
  ])('reports "%s"', (problem, changes) => expect(() => signed.verify(changes)).toThrow(problem));

  it('rejects groups in a period, even without a minimum per pair', () => {
    const { verify } = createRound({ privacy_units: ['request'], layout: createSignedLayout({}) });
    expect(() => verify({ ...period, round: { ...period.round, groups: 2 } })).toThrow('smaller sums');
  });

  it("counts a cluster's listed routers if there are several clusters", () => {
    const cluster = { ...signed.policy, ...period.cluster };
    const verify = (members: ClusterPolicy['members']) =>
      signed.verify({
        round: { ...period.round, min_participants_per_group: 2 },
        policy: {
          clusters: [
            { ...cluster, cluster: 'other' as never },
            { ...cluster, members },
          ],
        },
      });
    expect(() => verify([])).not.toThrow();
    expect(() => verify(view.policy.committee.candidates)).toThrow('minimum of 3 routers');
  });

  describe("a router's mark", () => {
    const start_ms = now - 2 * toleranceMs;
    const check = (state: Partial<RouterState>) => signed.checkAsRouter({ ...period, round: { start_ms }, state });
    const withRound = (outcome: string | undefined) => ({
      participations: new Map([['earlier', { outcome, announcement: signed.announcement } as never]]),
    });

    it.each(['consumedUntilMs', 'restoredAtMs'])('follows %s', (field) => {
      expect(() => check({ [field]: start_ms })).not.toThrow();
      expect(() => check({ [field]: start_ms + 1 })).toThrow('whole period');
    });

    it.each(['included', 'undecided', undefined])('follows a round whose outcome is %s', (outcome) => {
      expect(() => check(withRound(outcome))).toThrow('whole period');
    });

    it.each(['aborted', 'left_out'])('ignores a round whose outcome is %s', (outcome) => {
      expect(() => check(withRound(outcome))).not.toThrow();
    });
  });
});
