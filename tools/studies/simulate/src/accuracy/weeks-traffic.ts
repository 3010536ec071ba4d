/** The daily volumes of fleets that run for several weeks. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { CallLog } from '@secagg/call-logs';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { gaussianFrom, hashSeed, uniform } from '@secagg/test-support/random';
import { type StudyOptions } from './uneven-fleet';
import { divideVolume, type TrafficSource } from './uneven-traffic';

const PAIRS = 30;
const WEEK_DAYS = 7;

/** The mean requests by router, day and pair. The days repeat, and index 0 is the first day of a week. */
export type FleetVolumes = readonly (readonly (readonly number[])[])[];

/** Maps the name of each kind of fleet to its repetitions. */
export type Fleets = Readonly<Record<string, readonly FleetVolumes[]>>;

/** Each router has the same volume and mix on every day. */
export function drawFleets({ volumes }: TrafficSource, { routers, repetitions, seed }: StudyOptions): Fleets {
  const random = uniform(hashSeed(`${seed}/fleets`));
  const normal = gaussianFrom(random);
  const drawRouter = (): number[][] => [divideVolume(volumes[Math.floor(random() * volumes.length)], PAIRS, normal)];
  return { [`${PAIRS} pairs`]: Array.from({ length: repetitions }, () => Array.from({ length: routers }, drawRouter)) };
}

interface Tally {
  readonly router: number;
  /** Counted from 1970, like the weeks of the coordinator's schedule. */
  readonly day: number;
  readonly model: string;
  readonly task: string;
  requests: number;
}

async function tallyLog(path: string, router: number): Promise<Tally[]> {
  const findNodeProgram = (): never => {
    throw new Error(`${path} is a gateway's log; pass a table of observations`);
  };
  const tallies = new Map<string, Tally>();
  const account = await new CallLog(path, { findNodeProgram }).read(({ observation: { model, task }, timeMs }) => {
    if (timeMs === undefined) throw new Error(`${path} has a call without a time`);
    const day = Math.floor(timeMs / DAY_MS);
    const name = `${day}\n${model}\n${task}`;
    const tally = tallies.get(name) ?? { router, day, model, task, requests: 0 };
    tally.requests++;
    tallies.set(name, tally);
  });
  const [rejection] = account.rejected;
  if (rejection) throw new Error(`${path}: ${rejection.first}: ${rejection.reason}`);
  return [...tallies.values()];
}

/**
 * Reads one CSV file for each router. It uses only whole weeks, so that their repetitions keep their weekdays.
 * @throws Error if a file is invalid, or if the files cover less than a week
 */
export async function readFleets(directory: string, { repetitions }: StudyOptions): Promise<Fleets> {
  const files = readdirSync(directory).filter((name) => name.endsWith('.csv'));
  const tallies = (
    await Array.fromAsync(files.sort(), (name, router) => tallyLog(join(directory, name), router))
  ).flat();
  const logged = [...new Set(tallies.map(({ day }) => day))];
  const firstDay = Math.min(...logged);
  const days = WEEK_DAYS * Math.floor((Math.max(...logged) + 1 - firstDay) / WEEK_DAYS);
  if (!(days > 0)) throw new Error(`the CSV files in ${directory} must cover at least a week`);

  const group = (getName: (tally: Tally) => string): FleetVolumes[] => {
    const used = tallies.filter(({ day }) => day < firstDay + days);
    const names = [...new Set(used.map(getName))];
    const volumes = files.map(() => Array.from({ length: days }, () => names.map(() => 0)));
    for (const tally of used) volumes[tally.router][tally.day % days][names.indexOf(getName(tally))] += tally.requests;
    return Array.from({ length: repetitions }, () => volumes);
  };
  return { 'by model': group(({ model }) => model), 'by pair': group(({ model, task }) => `${model}\n${task}`) };
}
