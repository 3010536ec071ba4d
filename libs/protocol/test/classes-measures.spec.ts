/** Checks that the classes require a declared latency, unless their keys do not measure it. */
import { createSecureAggregationKeys, SecureRewardAggregatorCoordinator, SecureRewardAggregatorNode } from '../src';
import { createOwnersFleet, createSignal, TRANSPORTS } from './support/owners-fleet';

const PAIR = 'm:t';
const catalogue = [PAIR];
const DECLARED = createSignal({ [PAIR]: 2000 });
const PLAIN = { reward_signals: DECLARED.reward_signals };

describe('when the keys measure latency', () => {
  it.each([
    ['no bound', PLAIN, {}, /no usable bound.*signalMeasures: \['latency'\].*measures: \['success'\]/],
    ['no bound and no requests', { reward_signals: {} }, {}, /signalMeasures: \['latency'\]/],
    ['other declarations', PLAIN, { signalMeasures: ['quality'] as const }, /signalMeasures: \['latency'\]/],
    ['a higher bound', { ...PLAIN, request_bounds: { latency_s: 61 } }, {}, /at most 60 s, got 61;.*latencyBound/],
    ['rounded rates', DECLARED, { signalRateDecimals: 3 }, /signalRateDecimals.*measures: \['success'\]/],
  ])('rejects a signal with %s, and changes nothing', (_, signal, declarations, advice) => {
    const keys = createSecureAggregationKeys(3, { catalogue });
    const [router] = keys.routers;
    const coordinator = new SecureRewardAggregatorCoordinator(keys);
    coordinator.openRound();
    const before = JSON.stringify(router);
    const node = new SecureRewardAggregatorNode(router, coordinator, declarations);
    expect(() => node.encryptRewardSignal(signal)).toThrow(
      expect.objectContaining({ code: 'policy', message: expect.stringMatching(advice) }),
    );
    expect(JSON.stringify(router)).toBe(before);
  });

  it('rejects it in participate, and sends nothing', async () => {
    const keys = createSecureAggregationKeys(3, { catalogue });
    const open = Buffer.from(new SecureRewardAggregatorCoordinator(keys).openRound()).toString('base64');
    const sent: string[] = [];
    // A round of runRound would last until its deadline, because this router does not contribute.
    const send = async (message: string): Promise<string> => {
      sent.push(JSON.parse(message).type);
      return JSON.stringify({ revision: 0, open, finished: {} });
    };
    const node = new SecureRewardAggregatorNode(keys.routers[0], { send, save: () => undefined });
    await expect(node.participate(PLAIN)).rejects.toThrow("signalMeasures: ['latency']");
    expect(sent).toEqual(['poll', 'poll']);
  });
});

describe('the option measures', () => {
  it.each(TRANSPORTS)('lets restored keys aggregate rounded signals (%s)', async (transport) => {
    const { runRound } = createOwnersFleet(transport, { catalogue, measures: ['success'], signalRateDecimals: 4 });
    const { outcome } = await runRound(() => PLAIN);
    expect(outcome.signal?.reward_signals[PAIR].success_rate).toBeCloseTo(0.9, 1);
  });

  it('tells a router how to get an omitted measure', () => {
    const { nodes } = createOwnersFleet('direct', { catalogue, measures: ['quality', 'success'] });
    nodes[0].encryptRewardSignal(PLAIN);
    expect(nodes[0].signalReport).toMatchObject({
      warnings: [],
      notes: [{ detail: expect.stringContaining('avg_latency'), action: expect.stringContaining('option measures') }],
    });
  });

  it.each([{ measures: [] }, { measures: ['latency'] }, { measures: ['success', 'speed'] }, { measures: 'success' }])(
    'rejects %j',
    (options) => {
      expect(() => createSecureAggregationKeys(3, { catalogue, ...(options as object) })).toThrow(
        expect.objectContaining({ code: 'invalid', details: { path: expect.stringMatching(/^measures/) } }),
      );
    },
  );
});
