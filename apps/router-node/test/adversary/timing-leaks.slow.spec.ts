/** Tests that a coordinator cannot learn how busy a node is from the timing of its polls or contributions. */
import './support/without-checks';
import { type RoundConfig } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { preparationMs } from '../../src/rounds/slot';
import { AttackHarness, HONEST, RejectedError, REQUEST, VICTIM } from './support/attack-harness';
import { readConfig } from '../support/read-config';
import { Stopwatch } from '../support/stopwatch';
import { areDistinguishable, CONFIRMATION_ROUNDS } from '../support/rank-test';

jest.setTimeout(1_200_000);

/** The maximum number of requests in a round. */
const BUSY = 10_000;
const ROUNDS = 8;
/**
 * The positive control's requests per busy round, for each measurement. A smaller leak is cheaper to produce and harder
 * to detect, so the control tries that first.
 */
const CONTROL_SIZES = [BUSY / 4, BUSY, BUSY, BUSY, BUSY, BUSY];
/** The victim's slot is under test, so its rounds are not held. */
const VICTIM_SETTINGS = { SECAGG_PREPARE_MS: '500', SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '1000' };

let harness: AttackHarness;
let fair: RoundConfig;
let epoch: Parameters<AttackHarness['offer']>[1];
/** The earliest time after an announcement at which the victim may contribute. */
let slotMs: number;
const stopwatch = new Stopwatch();
/** The time at which the victim's latest contribution began to arrive. */
let contributedMs: number | undefined;

beforeAll(async () => {
  harness = await AttackHarness.create({ preset: 'recommended', pairs: { maxRequests: BUSY } }, VICTIM_SETTINGS);
  const round = harness.planRound();
  fair = round.config;
  // Only a busy node is present for the pair, so the minimum per pair is a further way to leak.
  expect(fair.layout.pair_minimum).toBeDefined();
  epoch = round.epoch.certificate;
  slotMs = preparationMs(
    fair,
    readConfig(harness.fleet.environment(VICTIM, harness.coordinator.port, VICTIM_SETTINGS)),
  );

  // The victim needs only the epoch's certificate, so the members would only add load.
  await Promise.all(HONEST.map((id) => harness.node(id).stop()));
  harness.answer = (url, request, response) => {
    stopwatch.see(request, response);
    if (url.pathname.endsWith('/contributions')) contributedMs ??= performance.now();
    return false;
  };
});
afterAll(() => harness.stop());

const rows = Array.from({ length: BUSY }, () => REQUEST);

let number = 100;
/**
 * Runs one round in which the victim has this many observations. Returns the times from the announcement to the next
 * poll and to the contribution.
 */
async function time(observations: number): Promise<{ pollMs: number; contributionMs: number }> {
  const { client } = harness.node(VICTIM);
  const waiting = async () => (await client.status()).observations.waiting;
  if (observations > (await waiting())) await client.postObservations(rows.slice(0, observations));
  await eventually('its observations', async () => (await waiting()) === observations);
  stopwatch.reset();
  contributedMs = undefined;

  const config = { ...fair, round: (number += 1), ...harness.createTimes() };
  try {
    await harness.offer(config as RoundConfig, epoch);
  } catch (error) {
    // The victim missed its slot because the machine is busy, so try again.
    if (error instanceof RejectedError && error.line.code === 'slot_missed') return time(observations);
    throw error;
  }
  await eventually('the next poll', () => stopwatch.gap(VICTIM) !== undefined);
  const announcedMs = stopwatch.announced(VICTIM) as number;
  const contributionMs = (contributedMs as unknown as number) - announcedMs;
  if (harness.hasAllChecks) expect(contributionMs).toBeGreaterThan(slotMs - 50);
  return { pollMs: stopwatch.gap(VICTIM) as number, contributionMs };
}

type Times = Awaited<ReturnType<typeof time>>;
interface Leaks {
  readonly poll: boolean;
  readonly contribution: boolean;
}

/** Tests whether busy and idle rounds are distinguishable. They alternate, so that background load affects both. */
async function measureLeaks(requests: number, rounds = ROUNDS): Promise<Leaks> {
  const [idle, busy]: [Times[], Times[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    idle.push(await time(0));
    busy.push(await time(requests));
  }
  const detectLeaks = (what: keyof Times) =>
    areDistinguishable(
      idle.map((times) => times[what]),
      busy.map((times) => times[what]),
    );
  return { poll: detectLeaks('pollMs'), contribution: detectLeaks('contributionMs') };
}

/** Requires a difference in two consecutive measurements. */
async function detectLeaks(checksOff: readonly string[], requests: number, secondRounds = ROUNDS): Promise<Leaks> {
  harness.switchOff(checksOff);
  const first = await measureLeaks(requests);
  if (!first.poll && !first.contribution) return first;
  const second = await measureLeaks(requests, secondRounds);
  return { poll: first.poll && second.poll, contribution: first.contribution && second.contribution };
}

/** Load on the machine can hide a real leak from one measurement, so the positive control may measure several times. */
async function findLeaksWithoutChecks(): Promise<Leaks> {
  let found = { poll: false, contribution: false };
  for (const requests of CONTROL_SIZES) {
    const { poll, contribution } = await detectLeaks(['timing.poll', 'timing.slot'], requests);
    found = { poll: found.poll || poll, contribution: found.contribution || contribution };
    if (found.poll && found.contribution) break;
  }
  return found;
}

it('leaks nothing through timing unless the timing checks are disabled', async () => {
  expect(await detectLeaks([], BUSY, CONFIRMATION_ROUNDS)).toEqual({ poll: false, contribution: false });
  expect(await findLeaksWithoutChecks()).toEqual({ poll: true, contribution: true });
});
