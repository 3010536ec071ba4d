/** Tests the minimum of routers per pair in the aggregator classes. */
import { pack, unpack } from '@secagg/crypto/internal/pad/words';
import { transcriptMessage } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { createSecureAggregationKeys, type SecureAggregationOptions } from '../src';
import { createOwnersFleet, createSignal, TRANSPORTS } from './support/owners-fleet';

const [LONE, SHARED] = ['lone:general', 'shared:general'];
const catalogue = [LONE, SHARED];
/** Both pairs are more than ten standard deviations away from the threshold. */
const getSignal = (router: number) => createSignal({ [SHARED]: 1000, ...(router === 0 && { [LONE]: 2500 }) });
const CLOSED = { key: LONE, reason: 'few_routers' };

describe.each(TRANSPORTS)('with %s calls', (transport) => {
  it('leaves the pair of a single router closed for every party', async () => {
    const { outcome, results } = await createOwnersFleet(transport, { catalogue }).runRound(getSignal);
    for (const result of [outcome, ...results]) {
      expect(Object.keys(result?.signal?.reward_signals ?? {})).toEqual([SHARED]);
      expect(result).toMatchObject({ withheld: expect.arrayContaining([CLOSED]) });
    }
  });
});

it('publishes no count of that pair with new keys', async () => {
  const { outcome } = await createOwnersFleet('direct', { catalogue }).runRound(getSignal);
  const { announcement, pieces } = transcriptMessage.decode(outcome.published as Uint8Array);
  const { keys, fields } = roundConfigMessage.decode(announcement.body).layout;
  const start = keys.indexOf(LONE) * fields.length;
  const masks = pieces.flatMap(({ words }) => [
    ...unpack(words, 48, keys.length * fields.length).subarray(start, start + fields.length),
  ]);
  expect(new Set(masks)).toEqual(new Set([0]));
});

it('opens that pair with minRoutersPerPair 1', async () => {
  const { outcome } = await createOwnersFleet('direct', { catalogue, minRoutersPerPair: 1 }).runRound(getSignal);
  expect(Object.keys(outcome.signal?.reward_signals ?? {})).toEqual(catalogue);
});

describe('when the coordinator inflates the sums of the first opening', () => {
  function inflate(encoded: string): string {
    const transcript = transcriptMessage.decode(Buffer.from(encoded, 'base64'));
    const { keys, fields, word_bits: bits } = roundConfigMessage.decode(transcript.announcement.body).layout;
    const words = unpack(transcript.sums[0].words, bits, keys.length * fields.length);
    const offset = fields.findIndex(({ name }) => name === 'presence');
    words[keys.indexOf(LONE) * fields.length + offset] = 2400 * fields[offset].scale;
    const sums = [{ ...transcript.sums[0], words: pack(words, bits) }];
    return Buffer.from(transcriptMessage.encode({ ...transcript, sums })).toString('base64');
  }

  it('gets no answer from any member that receives them', async () => {
    const misled = new Set<number>();
    const nextRequests = new Map<number, string>();
    const intercept = (router: number, request: string, text: string): string => {
      if (misled.has(router) && !nextRequests.has(router)) nextRequests.set(router, JSON.parse(request).kind);
      const response = JSON.parse(text);
      const presence: Record<string, string> | undefined = response.work?.presence;
      if (!presence || misled.has(router)) return text;
      misled.add(router);
      for (const key of Object.keys(presence)) presence[key] = inflate(presence[key]);
      return JSON.stringify(response);
    };
    const { committeeErrors, runRound } = createOwnersFleet('messages', { catalogue, intercept });
    const { outcome } = await runRound(getSignal);
    expect(misled.size).toBeGreaterThanOrEqual(3);
    expect(committeeErrors.filter(({ details }) => details.check === 'sum.recomputed')).toHaveLength(misled.size);
    expect([...nextRequests.values()]).not.toContain('answer');
    expect(outcome).toMatchObject({ withheld: expect.arrayContaining([CLOSED]) });
  });
});

describe('when every pair is closed', () => {
  it('states the traffic that a pair needs', async () => {
    const { outcome } = await createOwnersFleet('direct', { catalogue }).runRound(() =>
      createSignal({ [SHARED]: 100 }),
    );
    expect(outcome).toMatchObject({
      reason: 'all_withheld',
      message: expect.stringMatching(/more than about 1,0\d\d requests .* at most 4\d\d;/),
      withheld: catalogue.map((key) => ({ key, reason: 'few_routers' })),
    });
  });
});

it.each([
  [2, 74, []],
  [3, 630, [SHARED]],
])('counts a signal with %d decimal places as %d requests', async (signalRateDecimals, counted, open) => {
  const { nodes, runRound } = createOwnersFleet('direct', { catalogue, measures: ['success'], signalRateDecimals });
  const { outcome } = await runRound(() => createSignal({ [SHARED]: 5000 }));
  expect(nodes[0].signalReport).toMatchObject({ counted });
  expect(Object.keys(outcome.signal?.reward_signals ?? {})).toEqual(open);
});

describe('the set-up', () => {
  function setUp(routers: number, options: Partial<SecureAggregationOptions>) {
    const spy = jest.spyOn(process, 'emitWarning').mockImplementation();
    try {
      const { fleet } = createSecureAggregationKeys(routers, { catalogue, ...options });
      const warnings = spy.mock.calls.map(([message]) => message);
      return { minimum: fleet.view.policy.clusters[0].layout?.pairs?.minimum?.routers, warnings };
    } finally {
      spy.mockRestore();
    }
  }
  const noisy = { privacy: { epsilon: 0.02 } };

  it.each<[number, Partial<SecureAggregationOptions>, number | undefined]>([
    [3, {}, 3],
    [20, {}, 4],
    [6, { minRoutersPerPair: 5 }, 5],
    [6, { owners: 'one' }, undefined],
    [6, { owners: 'one', minRoutersPerPair: 3 }, 3],
    [6, { ...noisy, minRoutersPerPair: 1 }, undefined],
    [3, { minParticipants: 2 }, 2],
    [3, { minParticipants: 2, minRoutersPerPair: 2 }, 2],
    [3, { minParticipants: 2, minRoutersPerPair: 3 }, 3],
    [6, { minParticipants: 4 }, 3],
    [2, { committee: { size: 1, threshold: 1 }, minRoutersPerPair: 1 }, undefined],
  ])('gives %d routers with %j the minimum %p', (routers, options, minimum) => {
    expect(setUp(routers, options)).toEqual({ minimum, warnings: [] });
  });

  it.each<[string, number, Partial<SecureAggregationOptions>]>([
    ['the limit per pair is 2500', 6, noisy],
    ['only 2 routers', 2, { committee: { size: 1, threshold: 1 } }],
  ])('fails if the default minimum cannot apply: %s', (cause, routers, options) => {
    expect(() => setUp(routers, options)).toThrow(new RegExp(`${cause}.*minRoutersPerPair: 1`));
  });

  it('warns about a minimum that is weaker than the committee', () => {
    const warnings = [expect.stringContaining('set minRoutersPerPair to 4')];
    expect(setUp(20, { minRoutersPerPair: 3 })).toEqual({ minimum: 3, warnings });
  });
});
