/** Runs a fleet with the recommended terms one day at a time, and compares its results with the reported requests. */
import { type PublishedSignal } from '@secagg/client';
import { type RewardObservation, type RoundConfig } from '@secagg/schema';
import { findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type HeldRound } from '@secagg/testbed/held-round';
import { Fleet } from '../../support/fleet';

/** The limits of a new fleet. */
const LIMITS = { requests: 2500, scores: 250 };
const BATCH = 5000;
const WEEK_MS = 7 * DAY_MS;

export type DayTraffic = Readonly<Record<string, readonly RewardObservation[]>>;
type Value = keyof typeof LIMITS;

/** A published value next to the truth of its span. `error` is in standard errors. */
export interface CheckedValue {
  readonly day: number;
  readonly key: string;
  readonly value: Value;
  /** The days that the value covers. */
  readonly days: readonly number[];
  readonly error: number;
  readonly countError?: number;
}

interface Day {
  readonly config: RoundConfig;
  readonly traffic: DayTraffic;
  readonly result: PublishedSignal;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Returns one router's weight and mean, as if each limit scaled the values instead of sampling them. */
function weigh(days: readonly (readonly number[])[], dailyLimit: number, limit = dailyLimit) {
  const weights = days.map(({ length }) => Math.min(dailyLimit, length));
  const total = sum(days.map((values, i) => (values.length > 0 ? (weights[i] * sum(values)) / values.length : 0)));
  return { weight: Math.min(limit, sum(weights)), mean: total / Math.max(1, sum(weights)) };
}

export class DailyFleet {
  readonly fleet: Fleet;
  readonly days: Day[] = [];
  private endMs = 0;

  /** @param dayMs the length of each round's period */
  constructor(
    ids: readonly string[],
    private readonly dayMs = DAY_MS,
  ) {
    this.fleet = new Fleet(ids);
  }

  /** @param carryingDay the first day whose round is in a new week, counted from 0 */
  async start(options: string, carryingDay: number): Promise<void> {
    const { fleet } = this;
    const weekMs = WEEK_MS * (Math.floor(fleet.clock.nowMs / WEEK_MS) + 3);
    this.endMs = weekMs + DAY_MS / 2 - (carryingDay + 1) * this.dayMs;
    fleet.clock.advanceTo(this.endMs);
    await fleet.start({ policy: `--nodes ${fleet.ids.join()}`, options });
  }

  /** Reports a day's requests to the running nodes, and announces that day's round. */
  async announce(traffic: DayTraffic): Promise<HeldRound> {
    const { fleet } = this;
    for (const [id, { client }] of fleet.nodes)
      for (let at = 0; at < traffic[id].length; at += BATCH)
        await client.postObservations(traffic[id].slice(at, at + BATCH));
    await fleet.operate('fleet maintain --once');
    await fleet.skipTo((this.endMs += this.dayMs));
    return fleet.startRound(`--max-participants ${fleet.nodes.size}`);
  }

  async finish(round: HeldRound, traffic: DayTraffic, ids?: readonly string[]): Promise<PublishedSignal> {
    const result = await this.fleet.readResult(await this.fleet.finishRound(round, ids));
    this.days.push({ config: round.config, traffic, result });
    return result;
  }

  async runDay(traffic: DayTraffic): Promise<PublishedSignal> {
    return this.finish(await this.announce(traffic), traffic);
  }

  /** Lists every success rate and quality that the fleet has published. */
  listValues(): CheckedValue[] {
    return this.days.flatMap(({ result }, day) =>
      Object.keys(result.details).flatMap((key) => [
        ...this.check(day, key, 'requests'),
        ...this.check(day, key, 'scores'),
      ]),
    );
  }

  private listSpan(day: number, key: string, value: Value): number[] {
    const { carried, layout } = this.days[day].config;
    const count = carried?.keys.find((entry) => layout.keys[entry.key] === key)?.[value] ?? 0;
    const rounds = count > 0 ? (carried?.rounds.slice(-count) ?? []) : [];
    return [...rounds.map(({ round }) => this.days.findIndex(({ config }) => config.round === round)), day];
  }

  private readValues(router: string, day: number, key: string, value: Value): number[] {
    const { traffic, result } = this.days[day];
    if (!result.participants?.some((id) => id === router)) return [];
    const rows = traffic[router].filter(({ model, task }) => `${model}:${task}` === key);
    return rows.flatMap(({ success, quality }) => (value === 'requests' ? Number(success) : (quality ?? [])));
  }

  private check(day: number, key: string, value: Value): CheckedValue[] {
    const { result } = this.days[day];
    const name = value === 'requests' ? 'success_rate' : 'quality_score';
    if (findEntry(result, key)?.[name] === undefined) return [];
    const { unclamped, standard_errors: errors } = result.details[key];
    const routers = (result.participants ?? []).map((router) => {
      const read = (of: Value) => this.listSpan(day, key, of).map((other) => this.readValues(router, other, key, of));
      const requests = weigh(read('requests'), LIMITS.requests);
      const limit = Math.min(LIMITS.scores, requests.weight);
      return value === 'requests' ? requests : weigh(read('scores'), LIMITS.scores, limit);
    });
    const count = sum(routers.map(({ weight }) => weight));
    const truth = sum(routers.map(({ weight, mean }) => weight * mean)) / count;
    const error = (Number(unclamped[name]) - truth) / Number(errors[name]);
    const countError = value === 'requests' ? (unclamped.total_samples - count) / errors.total_samples : undefined;
    return [{ day, key, value, days: this.listSpan(day, key, value), error, countError }];
  }
}
