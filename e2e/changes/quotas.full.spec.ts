/** Switches a running fleet to quotas. */
import { type PublishedSignal } from '@secagg/client';
import { type FieldSpec } from '@secagg/schema';
import { coversExchange } from '@secagg/schema/internal/layout/exchange';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const IDS = ['router-0', 'router-1', 'router-2'];
const PAIR = 'm:chat';
const REQUESTS = 2000;
const SWITCH = 'fleet policy --cluster default --quotas on';
const fleet = new Fleet(IDS);
/** The round before the switch. */
let earlier: number;

async function report(requests: number): Promise<void> {
  const rows = Array.from({ length: requests }, (_, i) => ({
    model: 'm',
    task: 'chat',
    success: i % 10 > 0,
    latency_s: 1 + (i % 7),
    ...(i % 10 === 1 && { quality: 0.75, cost_usd: 0.002, tokens: 1000 }),
  }));
  for (const id of IDS) await fleet.node(id).client.postObservations(rows);
}

async function publishRound(): Promise<number> {
  await report(REQUESTS);
  return fleet.runRound();
}

async function readFields(round: number): Promise<readonly FieldSpec[]> {
  const { announcement } = await fleet.client.transcript(fleet.cluster, round);
  return roundConfigMessage.decode(announcement.body).layout.fields;
}

async function read<Reply>(path: string): Promise<Reply> {
  const { url } = fleet.node(IDS[0]);
  return (await (await fleet.fetch(url + path)).json()) as Reply;
}

const readLayout = (): SignedLayout => fleet.directory.policy().clusters[0].layout as SignedLayout;
const readSpentRho = async (): Promise<number> => Number((await fleet.status(IDS[0])).privacy?.spent_rho);

beforeAll(async () => {
  await fleet.start({ options: '--models m --tasks chat --quotas off --max-scores-per-pair off' });
  earlier = await publishRound();
});
afterAll(() => fleet.close());

describe('after the switch to quotas', () => {
  let spentBefore: number;
  let round: number;

  beforeAll(async () => {
    spentBefore = await readSpentRho();
    // The switch discards these requests.
    await report(REQUESTS / 4);
    await fleet.operate(SWITCH);
    await fleet.operate('fleet publish');
    await fleet.waitForPolicy(IDS);
    // The restart also ends the nodes' long polls, whose marks precede the switch.
    await fleet.coordinator?.stop();
    await fleet.startCoordinator();
    await fleet.waitForNodes();
    round = await publishRound();
  });

  it('publishes a verified round with the new fields', async () => {
    const fields = await readFields(round);
    expect([fields, coversExchange(fields)]).toEqual([buildSignedFields(readLayout()), true]);
  });

  it('counts only the requests since the switch', async () => {
    const { unclamped, standard_errors: errors } = (await fleet.readResult(round)).details[PAIR];
    expect(Math.abs(unclamped.total_samples - IDS.length * REQUESTS)).toBeLessThan(6 * errors.total_samples);
  });

  it('adds the cost of the round to the earlier ledger', async () => {
    expect(spentBefore).toBeGreaterThan(0);
    expect((await readSpentRho()) / spentBefore).toBeCloseTo(2, 1);
  });

  it('pools the round with the one before the switch', async () => {
    const readPooled = () => read<PublishedSignal>('/v1/signal?rounds=10');
    await eventually('the result', async () => (await readPooled()).signal.aggregation_round === round);
    const { pooled, signal } = await readPooled();
    expect(pooled?.rounds).toEqual([round, earlier]);
    expect(signal.reward_signals[PAIR].total_samples / (2 * IDS.length * REQUESTS)).toBeCloseTo(1, 1);
  });

  it('retains the baselines of regressions', async () => {
    const readReport = () => read<{ rounds: number[]; unused_rounds: unknown[] }>('/v1/regressions');
    await eventually('the report', async () => (await readReport()).rounds.includes(round));
    expect(await readReport()).toMatchObject({ rounds: expect.arrayContaining([earlier]), unused_rounds: [] });
  });

  it('rejects a model for which the quotas have no space', async () => {
    await fleet.operate('fleet policy --cluster default --requests-per-pair 400000');
    await expect(fleet.operate('cluster add-model n')).rejects.toThrow(
      'first run secagg fleet policy --cluster default --requests-per-pair 320000 or less',
    );
  });

  it('signs the quota again for a new model', async () => {
    await fleet.operate('fleet policy --cluster default --requests-per-pair 100000');
    expect(readLayout().pairs?.quota).toBe(250_000);
    await fleet.operate('cluster add-model n');
    expect(readLayout().pairs?.quota).toBe(125_000);
  });
});
