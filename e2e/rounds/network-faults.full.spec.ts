/**
 * Runs complete rounds over a network that drops, duplicates, delays and truncates messages, behind proxies that cut
 * off long polls, and with skewed clocks.
 */
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { sendContributions, waitUntilPrepared } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { type Fault, startFaultyProxy } from '../support/faulty-proxy';
import { Fleet } from '../support/fleet';

const ids = ['router-0', 'router-1', 'router-2', 'router-3'];
const policy = { options: '--models m --tasks chat', isExact: true, minRouters: 3 };

let fleet: Fleet;
afterEach(() => fleet.close());

const countRequests = async (round: number): Promise<number> =>
  (await fleet.readResult(round)).signal.reward_signals['m:chat'].total_samples;

it('completes rounds despite network faults and interrupted long polls', async () => {
  fleet = new Fleet(ids);
  await fleet.initialise(policy);
  const timings = { reportGraceMs: 8000, answerGraceMs: 8000, proposalTimeoutMs: 60_000 };
  fleet.configure({}, { epochSetupTimeoutMs: 60_000, timings });
  const { url } = await fleet.startCoordinator();
  await fleet.enrol();
  const faults = new Set<Fault>();
  const proxy = await startFaultyProxy({
    target: url,
    seed: 7,
    share: 1 / 3,
    idleMs: 2000,
    onFault: (fault) => faults.add(fault),
  });
  try {
    await fleet.startNodes({ SECAGG_COORDINATOR_URL: proxy.origin });
    for (let round = 1; round <= 2; round++) {
      for (const [i, id] of ids.entries()) await fleet.observe(id, 10 * round + i);
      expect(await fleet.runRound()).toBe(round);
      expect(await countRequests(round)).toBe(40 * round + 6);
    }
    for (const id of ids) {
      const { observations, receipts_not_honoured, participations } = await fleet.status(id);
      expect({ observations, receipts_not_honoured }).toEqual({
        observations: { waiting: 0, taken: 0 },
        receipts_not_honoured: [],
      });
      expect(participations.map(({ state }) => state)).toEqual(['included', 'included']);
    }
    expect([...faults].sort()).toEqual([
      'bad-gateway',
      'doubled',
      'late',
      'lost-request',
      'lost-response',
      'truncated',
    ]);
  } finally {
    await proxy.stop();
  }
});

it('excludes only the node whose clock skew exceeds the tolerance', async () => {
  fleet = new Fleet([...ids, 'router-4']);
  await fleet.initialise({ ...policy, options: `${policy.options} --clock-tolerance-s 300`, hasPeriods: false });
  await fleet.startCoordinator();
  await fleet.enrol();
  // The last node is not a candidate, because an epoch needs signatures from all of its members.
  const skewsMs = { 'router-0': 240_000, 'router-1': -240_000, 'router-4': 600_000 };
  const clocks = await Promise.all(
    Object.entries(skewsMs).map(async ([id, skewMs]) => {
      const clock = new ShiftedClock();
      clock.advance(skewMs);
      await fleet.startNode(id, { CLOCK_SHIFT_FILE: clock.environment.CLOCK_SHIFT_FILE }, findShippedProgram);
      return clock;
    }),
  );
  await fleet.startNodes();
  for (const [i, id] of fleet.ids.entries()) await fleet.observe(id, 10 + i);
  const held = await fleet.startRound('--max-participants 4');
  await eventually('the rejection', async () => (await fleet.status('router-4')).last_refusal !== null);
  await waitUntilPrepared(
    ids.map((id) => fleet.node(id).client),
    held.number,
  );
  for (const [i, id] of ['router-0', 'router-1'].entries())
    await sendContributions(clocks[i], [fleet.node(id).client], held.number);
  const round = await fleet.finishRound(held, ids);
  expect(await countRequests(round)).toBe(46);
  const wrong = await fleet.status('router-4');
  expect(wrong.last_refusal).toMatchObject({
    round,
    code: 'policy',
    problem: expect.stringContaining('too far from this clock') as unknown,
  });
  expect(wrong.observations).toEqual({ waiting: 14, taken: 0 });
});
