/** Both services and the command withhold a latency that is mostly noise. */
import { type PublishedSignal } from '@secagg/client';
import { Fleet } from '../support/fleet';

const MAX_ATTEMPTS = 4;
const WITHHELD = { key: 'm:chat', measure: 'avg_latency', reason: 'noise' };
const fleet = new Fleet();
let round: number;

/** In about one of 1,000 rounds, the noise lifts the latency so far that the services publish it. */
async function isLatencyInflated(): Promise<boolean> {
  const { noisy, details } = await fleet.readResult(round);
  const { unclamped, standard_errors: errors } = noisy?.['m:chat'] ?? details['m:chat'];
  return unclamped.avg_latency >= 3 * errors.avg_latency;
}

// The success rate of 5,000 requests is precise, but their latency of 1 s has a standard error of several seconds.
beforeAll(async () => {
  const options = '--owners one --models m --tasks chat --input signals --max-latency-s 3600 --verified-inputs off';
  await fleet.start({ options, hasPeriods: false });
  for (let attempt = 1; attempt === 1 || (attempt <= MAX_ATTEMPTS && (await isLatencyInflated())); attempt++) {
    for (const id of fleet.ids) await fleet.observe(id, 1000);
    round = await fleet.runRound();
  }
});
afterAll(() => fleet.close());

it.each<[string, () => Promise<PublishedSignal | undefined>]>([
  [
    'node',
    async () => (await (await fleet.fetch(`${fleet.node('router-0').url}/v1/signal`)).json()) as PublishedSignal,
  ],
  ['coordinator', () => fleet.client.signal(fleet.cluster)],
  ['command', () => fleet.readResult(round)],
])('the %s withholds the latency and returns its estimate separately', async (_, read) => {
  const result = await read();
  expect(result?.withheld).toContainEqual(expect.objectContaining(WITHHELD));
  expect(result?.noisy?.['m:chat'].standard_errors.avg_latency).toBeGreaterThan(1);
});
