/** Runs the routing calls of released clients against today's node, and of today's client against released nodes. */
import * as currentClient from '@secagg/client';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { extractClient, extractRelease, RELEASES } from '@secagg/testbed/last-release';
import { selectVersions } from '@secagg/testbed/versions';
import { Fleet } from '../support/fleet';
import { setUpManually } from '../support/manual-setup';

type Client = currentClient.RouterNodeClient;

const candidates = ['broken', 'good'];
const price = { input_usd_per_token: 1e-6, output_usd_per_token: 2e-6 };
const firstRequests = [
  { task: 'chat', candidates },
  { task: 'chat', candidates, weights: { success: 1, latency: 0.1 }, exploration: 'thompson' },
  { task: 'chat', candidates, taken: 'good' },
];
const textRequests = [...firstRequests, { prompt: 'Write a poem', candidates, worth: { success_usd: 0.1 } }];
const routed = { task: 'chat', candidates, default_model: 'broken', prices: { broken: price, good: price } };
const routedRequests = [
  ...textRequests,
  { ...routed, caller: 'team', conversation: { session: 's' }, prefer: 'cost', max_output_tokens: 100 },
  { ...routed, can_score: true, input_tokens: 500, answer_usd: 0.1 },
];
const allReads: (keyof Client)[] = ['status', 'names', 'priors', 'choices', 'rankDecisions', 'rankUsage'];

/** The requests that each release accepts, and the calls with which its client reads the node's routing state. */
const features: Record<(typeof RELEASES)[number], { requests: object[]; reads: (keyof Client)[] }> = {
  f2396c9b: { requests: firstRequests, reads: ['status', 'names', 'priors'] },
  '61420082': { requests: textRequests, reads: ['status', 'names', 'priors', 'choices'] },
  c4b41d3e: { requests: routedRequests, reads: allReads },
  '5fcc3919': { requests: routedRequests, reads: allReads },
  d4c6b0b7: { requests: routedRequests, reads: allReads },
  '5bcfcde0': { requests: routedRequests, reads: allReads },
  f8a6cc4a: { requests: routedRequests, reads: allReads },
  d7019ca6: { requests: routedRequests, reads: allReads },
  '6a3c4c12': { requests: routedRequests, reads: allReads },
  fa8a1713: { requests: routedRequests, reads: allReads },
  '6ed3fe02': { requests: routedRequests, reads: allReads },
  e66573f6: { requests: routedRequests, reads: allReads },
  '9d10cc06': { requests: routedRequests, reads: allReads },
  ce6b8ff5: { requests: routedRequests, reads: allReads },
  '646770a3': { requests: routedRequests, reads: allReads },
  '8774a3e5': { requests: routedRequests, reads: allReads },
  '0b262025': { requests: routedRequests, reads: allReads },
  '05eb19e3': { requests: routedRequests, reads: allReads },
};
/** Repeats each request often enough that some of them are scored and explore. */
const REPEATS = 100;

const pairs = selectVersions(RELEASES).flatMap((release) => [
  { release, client: release, node: 'today' },
  { release, client: 'today', node: release },
]);

describe.each(pairs)('the client of $client with the node of $node', ({ release, node }) => {
  const { requests, reads } = features[release];
  const fleet = new Fleet(['router-0']);
  let client: Client;

  beforeAll(async () => {
    fleet.program = node === 'today' ? undefined : extractRelease(release);
    const library: typeof currentClient = node === 'today' ? jest.requireActual(extractClient(release)) : currentClient;
    await setUpManually(fleet, []);
    await fleet.startNode('router-0', { SECAGG_COORDINATOR_URL: await claimUnreachableUrl() });
    await fleet.waitForPriors('router-0');
    client = new library.RouterNodeClient({ url: fleet.node('router-0').url });
  });
  afterAll(async () => {
    await client.close();
    await fleet.close();
  });

  async function rankAll(): Promise<void> {
    for (const request of requests)
      for (let i = 0; i < ('can_score' in request ? REPEATS : 2); i++) {
        const { best, ranking } = await client.rank(request as currentClient.RequestRank);
        expect(ranking.map(({ model }) => model).sort()).toEqual(candidates);
        expect(best).toBe(ranking[0].model);
      }
  }

  it('ranks without any evidence', rankAll);

  it('ranks with scores and a failing model', async () => {
    const call = { task: 'chat', latency_s: 1 };
    const rows = Array.from({ length: 50 }, () => [
      { ...call, model: 'good', success: true, quality: 0.9 },
      { ...call, model: 'broken', success: false },
    ]);
    expect(await client.postObservations(rows.flat())).toMatchObject({ accepted: 100 });
    await rankAll();
  });

  it.each(reads)('reads the response of %s()', async (read) => {
    expect(await (client[read] as () => Promise<unknown>)()).toEqual(expect.any(Object));
  });
});
