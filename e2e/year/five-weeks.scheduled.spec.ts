/** Six teams of very different sizes run for five weeks as processes, with kills and an absent member. */
import { findShippedProgram } from '@secagg/fixtures/programs';
import { type RewardObservation } from '@secagg/schema';
import { uniform } from '@secagg/test-support/random';
import { waitUntilPrepared } from '@secagg/testbed/held-round';
import { type CheckedValue, DailyFleet, type DayTraffic } from './support/daily-fleet';

jest.setTimeout(3_600_000);

/** Each team's requests on a weekday. */
const TEAMS = { berlin: 4000, lagos: 2500, lima: 2000, osaka: 1500, oslo: 800, perth: 300 };
/** Each model's share of a team's requests, and its success rate. */
const MODELS = { busy: [0.9, 0.97], weekly: [0.04, 0.9], monthly: [0.01, 0.7] };
const SCORED_SHARE = 0.005;
const DAYS = 36;
const ABSENT = { id: 'oslo', from: 10, until: 13 };

function createTraffic(day: number): DayTraffic {
  const next = uniform(day + 1);
  const listRequests = (requests: number): RewardObservation[] =>
    Object.entries(MODELS).flatMap(([model, [share, rate]]) =>
      Array.from({ length: Math.round(requests * share * (day % 7 === 2 || day % 7 === 3 ? 0.4 : 1)) }, () => ({
        model,
        task: 'general',
        success: next() < rate,
        latency_s: 0.5 + 4 * next(),
        ...(next() < SCORED_SHARE && { quality: Number(next() < 0.8) }),
      })),
    );
  return Object.fromEntries(Object.entries(TEAMS).map(([id, requests]) => [id, listRequests(requests)]));
}

const daily = new DailyFleet(Object.keys(TEAMS));
const { fleet } = daily;
let values: CheckedValue[];

async function restartNode(id: string): Promise<void> {
  await fleet.stopNode(id);
  await fleet.startNode(id);
}

async function runDay(day: number): Promise<void> {
  if (day === ABSENT.from) await fleet.stopNode(ABSENT.id);
  if (day === ABSENT.until) await fleet.startNodes();
  const traffic = createTraffic(day);
  const round = await daily.announce(traffic);
  const victim = fleet.ids[day % 4];
  if (round.config.carried) {
    await waitUntilPrepared([fleet.node(victim).client], round.number);
    await restartNode(victim);
  }
  await daily.finish(round, traffic);
  // The store may still be deleting the values that the round has spent.
  if (round.config.carried || day % 5 === 1) await restartNode(victim);
  if (day % 7 === 6) {
    await fleet.coordinator?.stop();
    await fleet.startCoordinator();
  }
  await fleet.waitForNodes();
}

beforeAll(async () => {
  fleet.program = findShippedProgram;
  await daily.start(`--models ${Object.keys(MODELS).join()}`, 7);
  for (let day = 0; day < DAYS; day++) await runDay(day);
  values = daily.listValues();
});
afterAll(() => fleet.close());

const listDays = (model: string, value: string): number[] =>
  values.filter((entry) => entry.key === `${model}:general` && entry.value === value).map(({ day }) => day);

it('publishes the busy model daily', () => expect(listDays('busy', 'requests')).toHaveLength(DAYS));

it('publishes a rare model weekly', () => expect(listDays('weekly', 'requests')).toEqual([7, 14, 21, 28, 35]));

it('publishes a rarer model after four more weeks', () => expect(listDays('monthly', 'requests')).toEqual([35]));

it('publishes a quality that no day supports', () => {
  const spans = values.filter(({ value }) => value === 'scores').map(({ days }) => days.length);
  expect(Math.min(...spans)).toBeGreaterThanOrEqual(7);
  expect(spans).not.toEqual([]);
});

it('publishes no day of a value twice', () => {
  const parts = values.flatMap(({ key, value, days }) => days.map((day) => `${key} ${value} ${day}`));
  expect(new Set(parts).size).toBe(parts.length);
});

it('publishes the true counts and means', () => {
  const errors = values.flatMap(({ error, countError = 0 }) => [error, countError]);
  expect(Math.max(...errors.map(Math.abs))).toBeLessThan(6);
});
