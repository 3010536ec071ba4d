import { randomUUID } from 'node:crypto';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { hashSeed, uniform } from '@secagg/test-support/random';
import { type PricedObservation, readObservations, readPricedObservations } from '@secagg/sandbox/observation-file';
import { publish } from '../publish';
import { generateTraffic } from './heavy-tails';
import { formatNewFleet, measureNewFleet } from './new-fleet';
import { formatUnevenFleet, measureUnevenFleet, type StudyOptions } from './uneven-fleet';
import { generateTrafficSource, readTrafficSource, type TrafficSource } from './uneven-traffic';
import { formatWeeks, measureWeeks } from './weeks';
import { drawFleets, readFleets } from './weeks-traffic';
import { tables } from './tables';
import { type AccuracyOptions } from './options';
import { MAX_REQUESTS } from './fleet';
import { accuracyReport, type AccuracyReport, type EpsilonRow, EPSILONS, type FleetReport } from './report';
import { MEANS, type Spread } from './figures';
import { RULES } from './routing';
import { drawPanels, type Panel, type Series } from '../plot';

export function runAccuracy(options: AccuracyOptions): Promise<0 | 2> {
  const { input, sweep, routers, periodDays } = options;
  if (periodDays !== undefined) return publish('accuracy', options, () => studyWeeks(options, periodDays), formatWeeks);
  if (options.uneven) return publish('accuracy', options, () => studyUnevenFleet(options), formatUnevenFleet);
  return sweep && input !== undefined
    ? publish(
        'accuracy',
        options,
        async () => accuracyReport(await readSweepInput(input, routers), options),
        tables,
        accuracyPlot,
      )
    : publish('accuracy', options, () => studyNewFleet(options), formatNewFleet);
}

const applyDefaults = ({
  owners,
  traffic = 1,
  scored = 0.02,
  scoresPerPair = SCORES_PER_PAIR,
  seed = randomUUID(),
  ...options
}: AccuracyOptions): AccuracyOptions & StudyOptions => ({
  ...options,
  owners: owners === 'one' ? owners : 'several',
  traffic,
  scored,
  scoresPerPair,
  seed,
});

const loadSource = async ({ recorded, seed }: AccuracyOptions & StudyOptions): Promise<TrafficSource> =>
  recorded === undefined ? generateTrafficSource(uniform(hashSeed(seed))) : readTrafficSource(recorded);

async function studyUnevenFleet(given: AccuracyOptions): Promise<ReturnType<typeof measureUnevenFleet>> {
  const options = applyDefaults(given);
  return measureUnevenFleet(await loadSource(options), options);
}

async function studyWeeks(given: AccuracyOptions, periodDays: number): Promise<ReturnType<typeof measureWeeks>> {
  const options = applyDefaults(given);
  const { logs } = options;
  const fleets = logs === undefined ? drawFleets(await loadSource(options), options) : await readFleets(logs, options);
  return measureWeeks(fleets, { ...options, periodDays });
}

async function studyNewFleet({ input, seed = randomUUID(), ...options }: AccuracyOptions) {
  const rows = input === undefined ? generateTraffic(uniform(hashSeed(seed))) : await readObservations(input);
  return measureNewFleet(rows, { ...options, seed });
}

function readSweepInput(input: string, routers: number): Promise<PricedObservation[]> {
  const why = `${routers} routers can submit ${MAX_REQUESTS} requests each (raise --routers)`;
  return readPricedObservations(input, { rows: routers * MAX_REQUESTS, why });
}

const COLOURS = ['#0b5fa5', '#2a9d8f', '#d1495b', '#e9a227'];
const GREY = '#888';

/** Plots the report as six panels, with epsilon on the x axis. */
function accuracyPlot(report: AccuracyReport): string {
  const { fleets: all } = report;
  // Tighter bounds affect only latency and cost.
  const defaults = all.filter((fleet) => !fleet.tight_bounds);
  const line = (fleet: FleetReport, value: (row: EpsilonRow) => number | null, dashed = false): Series => ({
    name: fleet.title,
    colour: COLOURS[all.indexOf(fleet)],
    dashed,
    values: fleet.rows.map(value),
  });
  /** Plots the median and 90th percentile of an error. Fleets that publish nothing have no line. */
  const errors = (title: string, note: string, fleets: FleetReport[], spread: (row: EpsilonRow) => Spread): Panel => {
    const series = fleets.flatMap((fleet) => [
      line(fleet, (row) => spread(row).median),
      line(fleet, (row) => spread(row).p90, true),
    ]);
    return { title, note: `${note}; median, and 90th percentile dashed`, scale: 'log', series };
  };
  const [success, latency, cost] = MEANS;
  const constant = RULES.map((rule, i): Series => ({
    colour: GREY,
    dashed: i > 0,
    values: EPSILONS.map(() => report.constant_choice[rule]),
  }));
  const panels: Panel[] = [
    errors('success rate: absolute error', 'published keys', defaults, (row) => row.errors[success]),
    errors('latency: absolute error, s', 'published keys', all, (row) => row.errors[latency]),
    errors('cost: absolute error, USD/token', 'published keys', all, (row) => row.errors[cost]),
    errors('count of requests: relative error', 'all keys', defaults, (row) => row.count_error),
    {
      title: 'keys withheld',
      note: 'count is below 5 standard errors',
      scale: 'share',
      series: defaults.map((fleet) => line(fleet, (row) => row.withheld)),
    },
    {
      title: 'correct model choice per task',
      note: 'solid: better; dashed: cheap enough; grey: no signal',
      scale: 'share',
      series: [
        ...constant,
        ...defaults.flatMap((fleet) => RULES.map((rule, i) => line(fleet, (row) => row.routing[rule].right, i > 0))),
      ],
    },
  ];
  return drawPanels(`Accuracy of one round against epsilon (delta ${report.delta.toExponential()})`, EPSILONS, panels);
}
