/** Tests which results a router accepts for rounds that it did not take part in. */
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';
import { observeAttested } from '../src/accountability/proofs/observed-outcome';
import { publishedResult } from '../src/core/result/published-result';
import { roundKey } from '../src/core/round/verified-round';
import { observeRound } from '../src/core/router/check-round';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, quietFleet, Scenario } from './support/scenario';

const HOUR_MS = 3_600_000;

function start() {
  const fleet = quietFleet(1, 1, 3);
  const [observer, ...others] = fleet.routers;
  const publish = (openMs = now) => new Scenario(fleet, {}, openMs).contribute(others).finish();
  const observe = (scenario: Scenario, { highestHeld = 0, nowMs = now + HOUR_MS } = {}) =>
    observeRound(observer.state, scenario.transcript, scenario.config, highestHeld, nowMs);
  const rejectionCode = (scenario: Scenario, options?: Parameters<typeof observe>[1]) =>
    catchCode(() => observe(scenario, options));
  return { fleet, observer, publish, observe, refusal: rejectionCode };
}

it('accepts a fully verified round under the latest documents', () => {
  const { publish, observe, observer } = start();
  const scenario = publish();
  expect(observe(scenario)).toMatchObject({ kind: 'opened', round: { config: { round: 1 } } });
  const { transcript } = scenario;
  transcript.sums[0].words[0] ^= 1;
  expect(catchCode(() => observeRound(observer.state, transcript, scenario.config, 0, now))).toBe('recovery_failed');
});

it('rejects a round or cluster other than the one requested', () => {
  const { publish, observer } = start();
  const { transcript, config } = publish();
  const requestWith = (change: object) =>
    catchCode(() => observeRound(observer.state, transcript, { ...config, ...change }, 0, now));
  expect([requestWith({}), requestWith({ round: 2 }), requestWith({ cluster: 'abcdef0123456789' })]).toEqual([
    undefined,
    'wrong_config',
    'wrong_config',
  ]);
});

it.each(['roster', 'policy'] as const)('rejects a round under a superseded %s', (which) => {
  const { fleet, publish, refusal } = start();
  const scenario = publish();
  distribute(
    fleet,
    nextDocuments(fleet, which === 'roster' ? { revoke: ['coordinator'] } : { policy: () => ({ issued_at_ms: now }) }),
  );
  expect(refusal(scenario)).toBe('policy');
});

it('rejects a round under unknown documents', () => {
  const { fleet, observer, publish, refusal } = start();
  const { view } = observer.state;
  publish();
  distribute(fleet, nextDocuments(fleet, {}));
  observer.state.view = view;
  expect(refusal(publish())).toBe('policy');
});

it('rejects a future round and a round number too far ahead', () => {
  const { fleet, observer, publish, refusal } = start();
  expect(refusal(publish())).toBeUndefined();
  const { clock_tolerance_ms } = fleet.view.policy;
  const early = publish(now + 2 * clock_tolerance_ms);
  expect(refusal(early, { nowMs: now })).toBe('policy');
  expect(refusal(early, { nowMs: now + clock_tolerance_ms })).toBeUndefined();

  const { latestRound } = fleet.coordinator.state;
  const skipTo = (round: number) => latestRound.set(fleet.cluster, round - 1);
  skipTo(2 ** 32 + 1);
  for (const router of fleet.routers.slice(1)) router.state.highestRound.set(fleet.cluster, 2 ** 32);
  // Make the committee accept the jump.
  const [{ state }] = fleet.members;
  state.rounds.set(roundKey(fleet.cluster, 2 ** 32), { epoch: early.config.epoch });
  const far = publish();
  expect(refusal(far)).toBe('policy');
  expect(refusal(far, { highestHeld: 2 ** 32 - 2 ** 20 })).toBe('policy');
  expect(refusal(far, { highestHeld: 2 ** 32 })).toBeUndefined();
  observer.state.highestRound.set(fleet.cluster, 5);
  expect(refusal(far)).toBe('policy');
});

it('rejects an epoch below the highest that the router has seen', () => {
  const { observer, publish, refusal } = start();
  const scenario = publish();
  observer.state.highestEpoch = scenario.config.epoch + 1;
  expect(refusal(scenario)).toBe('wrong_epoch');
});

describe('with an attested outcome', () => {
  const attested = (fleet: ReturnType<typeof start>['fleet'], { key }: Scenario, terms = true) => {
    fleet.members[0].attest(fleet.coordinator, key);
    return attestedOutcomeMessage.decode(fleet.coordinator.outcome(key, terms));
  };

  it('yields the same result under the same rules', () => {
    const { fleet, observer, publish, observe } = start();
    const scenario = publish();
    const outcome = attested(fleet, scenario);
    const see = (nowMs = now) => observeAttested(observer.state, outcome, scenario.config, 0, nowMs);
    const audited = observe(scenario);
    expect(audited.kind === 'opened' && publishedResult(audited).signal).toEqual(publishedResult(see()).signal);
    expect(catchCode(() => see(now - HOUR_MS))).toBe('policy');
    distribute(fleet, nextDocuments(fleet, { revoke: ['coordinator'] }));
    expect(catchCode(see)).toBe('policy');
  });

  it('rejects an outcome without its announcement or for another round', () => {
    const { fleet, observer, publish } = start();
    const scenario = publish();
    const see = (terms: boolean, round = 1) =>
      catchCode(() =>
        observeAttested(observer.state, attested(fleet, scenario, terms), { ...scenario.config, round }, 0, now),
      );
    expect([see(true), see(false), see(true, 2)]).toEqual([undefined, 'invalid', 'wrong_config']);
  });
});
