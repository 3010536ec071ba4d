/** Both services withhold a noisy latency from the plain signal of a round with unit `router`. */
import { type PublishedSignal } from '@secagg/client';
import { defaultFields, requestNorm } from '@secagg/schema/internal';
import { Fleet } from '../support/fleet';
import { setUpManually, startCommittee } from '../support/manual-setup';

const REQUESTS = 100;
const MAX_ATTEMPTS = 4;
let fleet: Fleet;
let round: number;

// The count is 300 with a standard error of about 20, and the latency is 1 s with a standard error of about 3 s.
async function runRoundInNewFleet(): Promise<void> {
  fleet = new Fleet(['a', 'b', 'c']);
  const policy = '--unit router --epsilon 300 --budget-epsilon 900 --min-participants 3 --assumed-colluders 0';
  const fields = { unitsPerRequest: 1024 };
  const routerClipNorm = REQUESTS * requestNorm({ fields: defaultFields(fields) });
  const privacy = { unit: 'router', routerClipNorm, rho: 60 };
  const plan = { minParticipantsPerGroup: 3, fields, privacy };
  await setUpManually(fleet, `${policy} --candidates a,b,c --committee 3`.split(' '), plan);
  await fleet.startCoordinator();
  await startCommittee(fleet, { SECAGG_PRIVACY_UNIT: 'router', SECAGG_MAX_ROUND_RHO: '100', SECAGG_BUDGET_RHO: '100' });
  for (const id of fleet.ids) await fleet.observe(id, REQUESTS);
  round = await fleet.runRound();
}

const readDetails = ({ noisy, details }: PublishedSignal) => (noisy ?? details)['m:chat'];

/** In about one of 1,000 rounds, the noise lifts the latency to four standard errors, so the services publish it. */
async function isLatencyInflated(): Promise<boolean> {
  const { unclamped, standard_errors: errors } = readDetails(await fleet.readResult(round));
  return unclamped.avg_latency >= 4 * errors.avg_latency;
}

beforeAll(async () => {
  await runRoundInNewFleet();
  for (let attempt = 1; attempt < MAX_ATTEMPTS && (await isLatencyInflated()); attempt++) {
    await fleet.close();
    await runRoundInNewFleet();
  }
});
afterAll(() => fleet.close());

it.each([
  ['node', () => `${fleet.node('a').url}/v1/signal`],
  ['coordinator', () => `${fleet.url}/v1/clusters/${fleet.cluster}/signal`],
])('the %s withholds the pair and returns its estimates separately', async (_, url) => {
  const { signal, withheld, noisy } = (await (await fetch(url())).json()) as PublishedSignal;
  expect(signal.reward_signals).toEqual({});
  expect(withheld).toEqual([{ key: 'm:chat', reason: 'noise' }]);
  expect(noisy?.['m:chat'].standard_errors.avg_latency).toBeGreaterThan(1);
});

it('withholds the same pair in the JSON of the command', async () => {
  const { signal, withheld } = await fleet.readResult(round);
  expect(signal.reward_signals).toEqual({});
  expect(withheld).toEqual([{ key: 'm:chat', reason: 'noise' }]);
});
