/** Adds the limit on scores to a running fleet. */
import { type PublishedSignal } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const IDS = ['router-0', 'router-1', 'router-2'];
const PAIR = 'm:general';
const REQUESTS = 2000;
const SWITCH = 'fleet policy --cluster default --max-scores-per-pair 250';
const fleet = new Fleet(IDS);
/** The round before the switch. */
let earlier: number;

async function report(): Promise<void> {
  const rows = new Array(REQUESTS).fill({ model: 'm', task: 'general', success: true, latency_s: 1, quality: 0.75 });
  for (const id of IDS) await fleet.node(id).client.postObservations(rows);
}

async function readServed(round: number, query = ''): Promise<PublishedSignal> {
  const read = async () =>
    (await (await fleet.fetch(`${fleet.node(IDS[0]).url}/v1/signal${query}`)).json()) as PublishedSignal;
  await eventually('the result', async () => (await read()).signal?.aggregation_round === round);
  return read();
}

const readNotes = async (): Promise<string> => JSON.stringify((await fleet.status(IDS[0])).due);

beforeAll(async () => {
  await fleet.start({ options: '--models m --max-scores-per-pair off' });
  await report();
  earlier = await fleet.runRound();
});
afterAll(() => fleet.close());

describe('after the limit has been added', () => {
  let round: number;

  beforeAll(async () => {
    await report();
    await fleet.operate(SWITCH);
    await fleet.operate('fleet publish');
    await fleet.waitForPolicy(IDS);
    round = await fleet.runRound();
  });

  it('counts the requests from before the switch, with 250 scores per router', async () => {
    const {
      quality_samples: scores = NaN,
      unclamped,
      standard_errors: errors,
    } = (await readServed(round)).details[PAIR];
    expect(Math.abs(unclamped.total_samples - IDS.length * REQUESTS)).toBeLessThan(6 * errors.total_samples);
    expect(Math.abs(scores - IDS.length * 250)).toBeLessThan(6 * errors.total_samples);
  });

  it('pools the round with the one before the switch', async () => {
    const { pooled, details } = await readServed(round, '?rounds=10');
    expect(pooled?.rounds).toEqual([round, earlier]);
    expect(Math.abs(details[PAIR].unclamped.quality_score! - 0.75)).toBeLessThan(
      6 * details[PAIR].standard_errors.quality_score!,
    );
  });

  it('gives no notice to a member', async () => {
    expect(await readNotes()).not.toMatch(/terms_weakened|candidates_changed/);
  });

  it('asks for consent if the limit is removed again', async () => {
    await fleet.operate('fleet policy --cluster default --max-scores-per-pair off');
    await fleet.operate('fleet publish');
    await fleet.stopNode(IDS[0]);
    await fleet.startNode(IDS[0]);
    await fleet.waitForPolicy([IDS[0]]);
    expect(await readNotes()).toContain('2500 scores per pair instead of 250');
  });
});
