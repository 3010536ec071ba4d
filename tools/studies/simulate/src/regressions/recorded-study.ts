/** Replays recorded outages and workloads through the product's encoding, noise and rule, with `--owners several`. */
import { type Rows, sumRows } from '@secagg/fixtures/noisy-round';
import { groupBy } from '@secagg/priors/internal/helpers';
import { type RoundSummary, summariseRound } from '@secagg/regressions/summary';
import { type RegressionState, RETAINED_ROUNDS, trackRegressions } from '@secagg/regressions/track';
import {
  gaussianFrom,
  hashSeed,
  shuffle,
  uniform,
  type Uniform,
  unsafeSeededRandom,
} from '@secagg/test-support/random';
import { createOwnersLayout, planOwnersShare } from '@secagg/sandbox/regressions/owners-fleet';
import { drawCount } from '@secagg/sandbox/regressions/traffic';
import { getMean } from '@secagg/sandbox/statistics';
import { signalKey } from '@secagg/schema';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ClientRound, type Recordings } from './recordings';

const MODELS_AT_A_TIME = 12;
/** The recordings have one row for each slot of this length, which they call a round. */
const SLOT_HOURS = 6;
const REQUESTS_PER_GATEWAY_AND_SLOT = 1000;
/** An outage is measured against the median of a week. */
const BASELINE_SLOTS = 28;
/** The rule tests nothing until it has this many earlier rounds. */
const UNTESTED_ROUNDS = 6;
const SLOTS_PER_DAY = 24 / SLOT_HOURS;
/** Every schedule is judged on the same outages: those that follow the untested daily rounds. */
const UNTESTED_SLOTS = UNTESTED_ROUNDS * SLOTS_PER_DAY;
const OUTAGE_FALL = 0.1;
const SPURIOUS_FALL = 0.005;
const LATENCIES_PER_CLIENT = 50;

interface ReplaySettings {
  /** A fleet of one is a gateway that applies the rule to its exact data. */
  readonly routers: number;
  readonly tasks: readonly string[];
  readonly seed: string;
  readonly slotsPerRound: number;
}

/** Adds up the slots of each complete round. */
const groupSlots = (slots: readonly Rows[], slotsPerRound: number): Rows[] =>
  Array.from({ length: Math.floor(slots.length / slotsPerRound) }, (_, round) =>
    slots.slice(round * slotsPerRound, (round + 1) * slotsPerRound).flat(),
  );

/** Returns the open regressions of a measure after each round. Rounds are numbered from 0. */
function replay(
  { routers, tasks, seed, slotsPerRound }: ReplaySettings,
  models: readonly string[],
  measure: string,
  slots: readonly Rows[],
): RegressionState['episodes'][] {
  const layout = createOwnersLayout(models.flatMap((model) => tasks.map((task) => signalKey(model, task))));
  const variance = routers === 1 ? 0 : routers * planOwnersShare(layout, routers);
  const noise = unsafeSeededRandom(seed);
  const summaries: RoundSummary[] = [];
  let state = trackRegressions([]);
  return groupSlots(slots, slotsPerRound).map((rows, round) => {
    const timeMs = round * slotsPerRound * SLOT_HOURS * HOUR_MS;
    const source = sumRows(layout, rows, variance, noise);
    summaries.push(summariseRound({ round, timeMs, participants: routers, layout, source }));
    state = trackRegressions(summaries.slice(-RETAINED_ROUNDS), state);
    return state.episodes.filter((episode) => !episode.end && episode.measure === measure);
  });
}

const listNewAlarms = (open: ReturnType<typeof replay>): RegressionState['episodes'] =>
  open.flatMap((episodes, round) => episodes.filter(({ detected }) => detected.round === round));

/** Returns how far the true rate in these slots is below the median of the previous 28. */
function getTrueFall(rates: Recordings['uptime'][number], first: number, last = first): number {
  const read = (from: number, to: number): number[] => rates.slice(Math.max(0, from), to).flatMap((rate) => rate ?? []);
  const before = read(first - BASELINE_SLOTS, first).sort((a, b) => a - b);
  return before[before.length >> 1] - getMean(read(first, last + 1));
}

function replayUptime({ uptime }: Recordings, fleet: ReplaySettings): { reported: boolean[]; spurious: boolean[] } {
  const random = uniform(hashSeed(`${fleet.seed}/uptime`));
  const series = shuffle([...uptime], random).slice(0, MODELS_AT_A_TIME);
  const models = series.map((_, index) => `model-${index}`);
  const requests = (fleet.routers * REQUESTS_PER_GATEWAY_AND_SLOT) / (models.length * fleet.tasks.length);
  const drawRows = (model: string, rate: number | undefined): Rows =>
    rate === undefined
      ? []
      : fleet.tasks.flatMap((task): Rows => [
          [{ model, task, success: true, latency_s: 4 }, drawCount(requests * rate, random)],
          [{ model, task, success: false, latency_s: 4 }, drawCount(requests * (1 - rate), random)],
        ]);
  const traffic = series[0].map((_, slot) => models.flatMap((model, m) => drawRows(model, series[m][slot])));
  const open = replay(fleet, models, 'success', traffic);
  const { slotsPerRound } = fleet;
  const endSlot = traffic.length - (traffic.length % SLOTS_PER_DAY);
  const reported: boolean[] = [];
  for (const [m, rates] of series.entries()) {
    const isOutage = (slot: number): boolean =>
      slot >= UNTESTED_SLOTS && slot < endSlot && getTrueFall(rates, slot) >= OUTAGE_FALL;
    // Consecutive slots are one outage, which counts as reported if an alarm is open after any round that covers them.
    for (const slot of [...rates.keys()].filter(isOutage)) {
      if (!isOutage(slot - 1)) reported.push(false);
      reported[reported.length - 1] ||= open[Math.floor(slot / slotsPerRound)].some(({ model }) => model === models[m]);
    }
  }
  const spurious = listNewAlarms(open).map(({ model, start, detected }) => {
    const lastSlot = (detected.round + 1) * slotsPerRound - 1;
    return getTrueFall(series[models.indexOf(model)], start.round * slotsPerRound, lastSlot) < SPURIOUS_FALL;
  });
  return { reported, spurious };
}

/** Draws log-normal answer lengths with the recorded mean. A request takes 0.5 s, plus a second for 50 tokens. */
function drawRequests(row: ClientRound, requests: number, task: string, random: Uniform): Rows {
  const { model, mean_output_tokens: mean, sd_output_tokens: deviation } = row;
  const sigma = Math.sqrt(Math.log1p((deviation / Math.max(1, mean)) ** 2));
  const gaussian = gaussianFrom(random);
  const lengths = Array.from({ length: Math.min(row.requests, LATENCIES_PER_CLIENT) }, () =>
    Math.exp(sigma * gaussian()),
  );
  const scale = mean / getMean(lengths);
  return lengths.map((length) => [
    { model, task, success: true, latency_s: 0.5 + (length * scale) / 50 },
    requests / lengths.length,
  ]);
}

function replayWorkloads(
  { clients, clientRounds }: Recordings,
  fleet: ReplaySettings,
): { monthly: number; caughtEarly: boolean[]; caughtLater: boolean[] } {
  const random = uniform(hashSeed(`${fleet.seed}/workloads`));
  const { slotsPerRound } = fleet;
  const shuffled = shuffle([...clients], random);
  const members = Array.from({ length: fleet.routers }, (_, index) => shuffled[index % shuffled.length]);
  const models = [...new Set(members.map(([{ model }]) => model))];
  const traffic = Array.from({ length: clientRounds }, (): Rows[number][] => []);
  for (const rows of members) {
    const task = fleet.tasks[Math.floor(random() * fleet.tasks.length)];
    for (const round of groupBy(rows, (row) => String(Math.floor(row.round / slotsPerRound))).values()) {
      // A round counts a uniform sample of a busy gateway's requests.
      const rate = Math.min(1, REQUESTS_PER_PAIR.several / round.reduce((sum, row) => sum + row.requests, 0));
      for (const row of round) traffic[row.round].push(...drawRequests(row, rate * row.requests, task, random));
    }
  }
  const alarms = listNewAlarms(replay(fleet, models, 'latency', traffic));
  /** Repeats the recording as often as needed. Each model is tested on its own, so one replay can double all of them. */
  const detectDoubling = (start: number): boolean[] => {
    const doubled = Array.from({ length: start + 2 * SLOTS_PER_DAY }, (_, slot): Rows => {
      const rows = traffic[slot % clientRounds];
      return slot < start
        ? rows
        : rows.map(([row, count]) => [{ ...row, latency_s: row.latency_s && 2 * row.latency_s }, count]);
    });
    const raised = listNewAlarms(replay(fleet, models, 'latency', doubled)).filter(
      ({ detected }) => detected.round >= Math.floor(start / slotsPerRound),
    );
    return models.map((model) => raised.some((alarm) => alarm.model === model));
  };
  const start = Math.floor(clientRounds / 2 + (random() * clientRounds) / 3);
  return {
    monthly: (alarms.length * 30 * SLOTS_PER_DAY) / (clientRounds - UNTESTED_ROUNDS * slotsPerRound),
    caughtEarly: detectDoubling(start),
    caughtLater: detectDoubling(start + 2 * clientRounds),
  };
}

const getShare = (values: readonly boolean[]): number | null =>
  values.length > 0 ? getMean(values.map(Number)) : null;

export function measureRecorded(
  recordings: Recordings,
  { routers, tasks, seeds, roundHours }: Readonly<Record<'routers' | 'tasks' | 'seeds' | 'roundHours', number>>,
): Record<string, number | null> {
  const runs = Array.from({ length: seeds }, (_, seed) => {
    const fleet = {
      routers,
      tasks: DEFAULT_TASKS.slice(-tasks),
      seed: String(seed),
      slotsPerRound: roundHours / SLOT_HOURS,
    };
    return { ...replayUptime(recordings, fleet), ...replayWorkloads(recordings, fleet) };
  });
  return {
    outages: runs.flatMap(({ reported }) => reported).length,
    outages_reported: getShare(runs.flatMap(({ reported }) => reported)),
    spurious_success_alarms: getShare(runs.flatMap(({ spurious }) => spurious)),
    false_latency_alarms_per_month: getMean(runs.map(({ monthly }) => monthly)),
    doublings_within_2_days: getShare(runs.flatMap(({ caughtEarly }) => caughtEarly)),
    later_doublings_within_2_days: getShare(runs.flatMap(({ caughtLater }) => caughtLater)),
  };
}
