/** One round of the guide's production fleet, with TLS and proofs, in which single members try to decide a value. */
import { type CoordinatorClient, type PublishedSignal } from '@secagg/client';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type RewardObservation } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { canRunNginx } from '@secagg/testbed/nginx';
import { findReaderKeys } from '../../apps/cli/src/requests/reader-keys';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { Fleet } from '../support/fleet';
import { addNodes, deployBehindNginx } from '../support/production-layout';

jest.setTimeout(300_000);

const USUAL = ['berlin', 'lagos', 'lima'];
/** Besides the usual members, one scores every request, one reports cents, and one modifies its node. */
const [SCORER, CENTS, FORGER] = ['osaka', 'oslo', 'perth'];
const HONEST = [...USUAL, SCORER, CENTS];
const PAIR = 'm:general';
const REQUESTS = 2500;

const fleet = new Fleet([...HONEST, FORGER]);
let result: PublishedSignal;

const listRequests = (scoredEvery: number, quality: number, usdPerMillion = 2): RewardObservation[] =>
  Array.from({ length: REQUESTS }, (_, i) => ({
    model: 'm',
    task: 'general',
    success: true,
    latency_s: 2,
    tokens: 1e6,
    cost_usd: usdPerMillion,
    ...(i % scoredEvery === 0 && { quality }),
  }));

/** Sends the vector that was valid without the limit, with the key of the stopped node. */
async function sendAllScores(client: CoordinatorClient): Promise<void> {
  const { keys } = findReaderKeys({ node: fleet.at('machines', FORGER, FORGER) });
  const identity = { id: FORGER, secretKey: keys?.secretKeys[0] } as Identity;
  const view = verifyFleet(fleet.directory.publicKey(), await client.fleet());
  const open = await client.openRound(fleet.cluster, { after: 0, router: identity.id, waitMs: 0 });
  const round = verifyAnnouncement(view, verifyEpoch(view, open!.epoch_certificate, Date.now()), open!.announcement);
  const { layout } = round.config;
  const fields = layout.fields.map((field) => ({ ...field, max_scores: undefined }));
  const { vector } = accumulate({ ...layout, fields }, listRequests(1, 0));
  const { bytes } = buildContribution(round, identity, vector, random, Date.now(), 'invalid-proof');
  await expect(client.contribute(fleet.cluster, round.config.round, bytes)).rejects.toMatchObject({
    code: 'bad_proof',
  });
}

async function readServed(): Promise<PublishedSignal> {
  const read = async () =>
    (await (await fleet.fetch(`${fleet.node(USUAL[0]).url}/v1/signal`)).json()) as PublishedSignal;
  await eventually('the served result', async () => (await read()).details !== undefined);
  return read();
}

const readNextRound = async () => (await fleet.client.overview()).clusters[0].next;

const waitForCondition = (id: string, reason: string): Promise<void> =>
  eventually(reason, async () => JSON.stringify(await fleet.status(id)).includes(`"${reason}"`));

(canRunNginx() ? describe : describe.skip)('a new fleet of six owners', () => {
  beforeAll(async () => {
    await deployBehindNginx(fleet, `--owners several --nodes ${fleet.ids.join()} --models m`);
    await addNodes(fleet, fleet.ids);
    await fleet.waitForNodes();
    for (const id of USUAL) await fleet.node(id).client.postObservations(listRequests(10, 1));
    await fleet.node(SCORER).client.postObservations(listRequests(1, 0));
    await fleet.node(CENTS).client.postObservations(listRequests(10, 1, 200));
    await eventually('a schedule', async () => (await readNextRound()) !== null);
    fleet.clock.advanceTo(Date.parse(String(await readNextRound())));
    const round = await fleet.waitForRound();
    await fleet.stopNode(FORGER);
    await withCoordinator(fleet.url, { node: fleet.at('machines', FORGER, FORGER) }, sendAllScores);
    result = await fleet.readResult(await fleet.finishRound(round));
  });
  afterAll(() => fleet.close());

  it('excludes and names the router that exceeds the limit', () => {
    expect(result).toMatchObject({ participants: HONEST, invalid_inputs: [{ router: FORGER }] });
  });

  it('gives the member that scores every request an equal weight', async () => {
    const { quality_samples: scores = NaN, unclamped, standard_errors: errors } = (await readServed()).details[PAIR];
    expect(Math.abs(scores - 5 * 250)).toBeLessThan(150);
    expect(Math.abs(unclamped.quality_score! - 0.8)).toBeLessThan(6 * errors.quality_score!);
    expect(Math.abs(unclamped.total_samples - 5 * REQUESTS)).toBeLessThan(6 * errors.total_samples);
  });

  it('notifies only that member about its omitted scores', async () => {
    await waitForCondition(SCORER, 'scores_limited');
    expect(JSON.stringify(await fleet.status(USUAL[0]))).not.toContain('scores_limited');
  });

  it('serves the cost only as a range that contains the true one', async () => {
    for (const { signal, details } of [await readServed(), result]) {
      expect(signal.reward_signals[PAIR]).not.toHaveProperty('cost_efficiency');
      const { low, high } = details[PAIR].cost_range!;
      expect([1e-6 < low, low < 2e-6, Number(high) > 35e-6]).toEqual([true, true, true]);
    }
  });

  it('warns the member that reports cents', () => waitForCondition(CENTS, 'differs_from_fleet'));
});
