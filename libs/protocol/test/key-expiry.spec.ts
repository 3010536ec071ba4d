/** Follows the README's advice for keys that expire after a year. */
import { createOwnersFleet, createSignal, TRANSPORTS } from './support/owners-fleet';

const PAIR = 'gpt-4:general';
const PERIOD_MS = 6 * 3_600_000;
const YEAR_MS = 365 * 86_400_000;
const EXPIRED = { code: 'policy', message: expect.stringContaining('call createSecureAggregationKeys again') };

describe.each(TRANSPORTS)('with %s calls', (transport) => {
  it('continues under the same cluster hash with new keys', async () => {
    let nowMs = Date.UTC(2026, 0, 1);
    const clock = (): number => nowMs;
    const old = createOwnersFleet(transport, { catalogue: [PAIR], clock });
    const { clusterHash } = old.keys;
    const signal = { ...createSignal({ [PAIR]: 1000 }), cluster_hash: clusterHash };
    const published = { outcome: { signal: { cluster_hash: clusterHash, reward_signals: { [PAIR]: {} } } } };

    nowMs += YEAR_MS - PERIOD_MS / 2;
    expect(await old.runRound(() => signal)).toMatchObject(published);
    const renewed = createOwnersFleet(transport, { catalogue: [PAIR], clock, clusterHash });

    nowMs += PERIOD_MS;
    await expect(old.runRound(() => signal)).rejects.toMatchObject(EXPIRED);
    expect(await renewed.runRound(() => signal)).toMatchObject(published);
  });
});

it('reports expired keys instead of waiting for the other parties', async () => {
  let nowMs = Date.UTC(2026, 0, 1);
  const { coordinator, nodes } = createOwnersFleet('messages', { catalogue: [PAIR], clock: () => nowMs });
  nowMs += YEAR_MS + 1;
  await expect(coordinator.runRound()).rejects.toMatchObject(EXPIRED);
  await expect(nodes[0].participate(createSignal({ [PAIR]: 1000 }))).rejects.toMatchObject(EXPIRED);
});
