/** A node reuses its decoded epoch and a compiled schema. Neither may hide a change from a check. */
import { type Bytes, type OpenRound } from '@secagg/schema';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { createSecureAggregationKeys, SecureRewardAggregatorCoordinator, SecureRewardAggregatorNode } from '../src';
import { TINY_FLEET } from './support/owners-fleet';

const DAY_MS = 86_400_000;
/** One signal with this many pairs causes its schema to be compiled. */
const catalogue = Array.from({ length: 200 }, (_, i) => `model-${i}:code`);

describe('when a node has already contributed', () => {
  const entry = { success_rate: 1, avg_latency: 1, total_samples: 4 };
  const signal = { reward_signals: Object.fromEntries(catalogue.map((pair) => [pair, entry])) };
  let nowMs: number;
  let open: Bytes;
  let coordinator: SecureRewardAggregatorCoordinator;
  let node: SecureRewardAggregatorNode;

  function runRound(): number | undefined {
    open = coordinator.openRound();
    coordinator.collectContribution(node.encryptRewardSignal(signal));
    return coordinator.performSecureAggregation({ minParticipants: 1 }).signal?.reward_signals[catalogue[0]]
      .success_rate;
  }

  beforeEach(() => {
    nowMs = Date.UTC(2026, 0, 1);
    entry.success_rate = 1;
    const keys = createSecureAggregationKeys(1, {
      catalogue,
      ...TINY_FLEET,
      measures: ['success'],
      unsafeNoNoise: true,
      periodMs: 0,
      clock: () => nowMs,
    });
    coordinator = new SecureRewardAggregatorCoordinator(keys);
    node = new SecureRewardAggregatorNode(keys.routers[0], { openRound: () => open }, { signalPeriodsDisjoint: true });
    runRound();
  });

  it('is unaffected if the caller overwrites the previous round', () => {
    open.fill(0);
    expect(runRound()).toBe(1);
  });

  it('reads a modified signal again', () => {
    entry.success_rate = 0.25;
    expect(runRound()).toBe(0.25);
  });

  it.each([1.5, -0, NaN])('rejects a success rate that changed to %d', (rate) => {
    entry.success_rate = rate;
    expect(runRound).toThrow('success_rate');
  });

  it('follows a new epoch', () => {
    nowMs += 30 * DAY_MS;
    expect(runRound()).toBe(1);
  });

  it('rejects a round that has become too old', () => {
    open = coordinator.openRound();
    nowMs += 2 * DAY_MS;
    expect(() => node.encryptRewardSignal(signal)).toThrow('too far from this clock');
  });

  it.each<[string, (round: OpenRound) => Bytes]>([
    ['announcement', (round) => round.announcement.signature],
    ['epoch', (round) => round.epoch_certificate.signatures[0]],
  ])('rejects a corrupted signature of the %s', (_, select) => {
    open = coordinator.openRound();
    select(openRoundMessage.view(open))[0] ^= 1;
    expect(() => node.encryptRewardSignal(signal)).toThrow('is not signed by');
  });
});
