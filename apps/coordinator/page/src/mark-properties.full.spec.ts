/** Checks that the marks never contradict the table, in seeded fleets whose models have uneven traffic and data. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { type FleetRow, listFleetRows } from '@secagg/dashboard/models/fleet-rows';
import { type Cell, COLUMNS } from '@secagg/dashboard/models/rows';
import { BUSIEST_FIRST, groupByTask } from '@secagg/dashboard/models/task-groups';
import { createRoundSimulator, type FleetOptions, type Traffic } from '@secagg/fixtures/uneven-rounds';
import { buildRegressionReport } from '@secagg/regressions/report';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';
import { hashSeed, uniform } from '@secagg/test-support/random';

const MODELS = Array.from({ length: 7 }, (_, i) => `m${i}`);
const TASKS = ['chat', 'code', 'general'];
/** The ratio of the simulator's mean latency or cost to its median. */
const MEAN_FACTOR = 1.208;
const WEEK_ROUNDS = 28;
/** The numbers of rounds in the periods of the table. */
const PERIODS = [WEEK_ROUNDS, 4, 1];
/** The relative traffic in the four rounds of a day. Quiet pairs stay encrypted at night. */
const LOADS = [0.3, 1, 1.7, 1];
const QUANTITIES = [
  'success_rate',
  'quality_score',
  'latency_p50',
  'latency_p95',
  'avg_latency',
  'cost_efficiency',
  'speed_p50',
] as const;
const stored = { signal: { cluster_hash: 'ab' }, privacy: { unit: 'request' } } as PublishedSignal;
const report = buildRegressionReport([]);

type Random = () => number;
type Behaviour = Pick<Traffic, 'success' | 'quality' | 'latency' | 'cost' | 'outliers'>;

/** One displayed value. `position` is its displayed number, negated if higher values lead. */
interface Entry extends Required<Pick<Cell, 'text' | 'interval'>> {
  readonly mark: string | undefined;
  readonly note: string | undefined;
  /** Whether the model's simulated value is the best of the column's models. */
  readonly isTrueLeader: boolean;
  readonly position: number;
  readonly hasError: boolean;
  readonly lacksRounds: boolean;
  readonly isFree: boolean;
}

/** One measure of one task in one period, with the leading value first. */
interface Column {
  readonly quantity: DisplayedQuantity;
  readonly entries: readonly Entry[];
  readonly hasMedians: boolean;
  readonly hasWithheldValue: boolean;
}

const pick = <Item>(random: Random, items: readonly Item[]): Item => items[Math.floor(random() * items.length)];

/** The share of outliers ranges from none to a second mode, which puts the median between the two modes. */
const drawBehaviour = (random: Random, outliers: readonly number[]): Behaviour => ({
  success: 1 - 0.2 * random() ** 2,
  quality: 0.4 + 0.55 * random(),
  latency: 0.3 * 40 ** random(),
  cost: random() < 0.15 ? 0 : 2e-7 * 100 ** random(),
  outliers: pick(random, outliers),
});

/** Some models join late, and some have few scores or prices, which are then withheld. */
const drawUsage = (random: Random) => ({
  requests: 200 * 15 ** random(),
  firstRound: random() < 0.2 ? Math.ceil(WEEK_ROUNDS * random()) : 1,
  scored: pick(random, [0, 0.01, 0.1, 0.5, 0.5]),
  priced: pick(random, [0, 0.05, 1, 1, 1, 1]),
});

/** Simulates weeks in which every model is constant. `drawTask` returns the behaviour of each model in one task. */
function simulateColumns(
  input: FleetOptions['input'],
  weeks: number,
  drawTask: (random: Random) => Behaviour[],
): Column[] {
  const simulate = createRoundSimulator('mark properties', { input, models: MODELS });
  const random = uniform(hashSeed(`uneven ${input}`));
  return Array.from({ length: weeks }).flatMap(() => {
    const tasks = TASKS.map(() => drawTask(random).map((behaviour) => ({ ...behaviour, ...drawUsage(random) })));
    const rounds = simulate(WEEK_ROUNDS, (_router, task, round, model) => {
      const { requests, firstRound, ...traffic } = tasks[task][model];
      return { ...traffic, requests: round < firstRound ? 0 : requests * LOADS[(round + 1) % LOADS.length] };
    });
    return PERIODS.flatMap((length) => {
      const result = serveSignal(stored, rounds.slice(0, length));
      // Only a fleet without noise publishes a value that has too few requests for an error, so some errors are removed.
      for (const pair of Object.values(result.pooled?.pairs ?? {})) if (random() < 0.05) pair.total_errors = {};
      return readColumns(result, tasks);
    });
  });
}

/** Returns a number that is lowest for the true leader. Outliers are at the bounds of 60 s and 1e-4 USD per token. */
function rankTruth({ success, quality, latency, cost, outliers = 0 }: Behaviour, quantity: DisplayedQuantity): number {
  if (quantity === 'success_rate') return -success;
  if (quantity === 'quality_score') return -quality;
  if (quantity === 'cost_efficiency') return MEAN_FACTOR * cost * (1 - outliers) + 1e-4 * outliers;
  return quantity === 'avg_latency' ? MEAN_FACTOR * latency * (1 - outliers) + 60 * outliers : latency;
}

function readColumns(result: PublishedSignal, tasks: readonly Behaviour[][]): Column[] {
  return groupByTask(listFleetRows({ report, result }), BUSIEST_FIRST)
    .filter(([{ task }]) => task !== undefined)
    .flatMap((rows) =>
      QUANTITIES.map((quantity) => {
        const readTruth = ({ name, task }: FleetRow): number =>
          rankTruth(tasks[TASKS.indexOf(task!)][MODELS.indexOf(name)], quantity);
        const best = Math.min(...rows.filter(({ cells }) => cells[quantity]?.sortValue !== undefined).map(readTruth));
        const entries = rows.flatMap((row): Entry[] => {
          const { name, task, cells, coverage } = row;
          const cell = cells[quantity];
          if (cell?.sortValue === undefined) return [];
          const { text, mark, note, sortValue } = cell;
          const interval = cell.interval!;
          const position = COLUMNS[quantity].isLowerBetter ? sortValue : -sortValue;
          const hasError = result.pooled?.pairs?.[`${name}:${task}`]?.total_errors?.[quantity] !== undefined;
          const isFree = quantity === 'cost_efficiency' && interval.low === 0;
          const isTrueLeader = readTruth(row) === best;
          return [
            {
              text,
              mark,
              note,
              interval,
              position,
              hasError,
              isFree,
              isTrueLeader,
              lacksRounds: coverage !== undefined,
            },
          ];
        });
        return {
          quantity,
          entries: entries.sort((a, b) => a.position - b.position),
          hasMedians: rows.some(({ cells }) => cells.latency_p50),
          hasWithheldValue: entries.length < rows.length,
        };
      }),
    )
    .filter(({ entries }) => entries.length > 1);
}

const hasMarks = ({ entries }: Column): boolean => entries.some(({ mark }) => mark);
const isBound = ({ text }: Entry): boolean => text.startsWith('at least');
const isClearlyBehind = (entry: Entry, rival: Entry): boolean =>
  entry.position > rival.position &&
  (entry.interval.low > rival.interval.high || entry.interval.high < rival.interval.low);
const findShare = (columns: readonly Column[], test: (column: Column) => boolean): number =>
  columns.filter(test).length / columns.length;
/** Formats the first few columns as a reader sees them, for the message of a failed test. */
const formatColumns = (columns: readonly Column[]): string[] =>
  columns
    .slice(0, 3)
    .map(
      ({ quantity, entries }) =>
        `${quantity}: ${entries.map(({ text, mark }) => (mark ? `${text} [${mark}]` : text)).join(', ')}`,
    );

describe.each(['requests', 'signals'] as const)('with %s', (input) => {
  describe('if the models differ', () => {
    let columns: Column[];
    let marked: Column[];
    beforeAll(() => {
      columns = simulateColumns(input, 30, (random) => MODELS.map(() => drawBehaviour(random, [0, 0, 0, 0.02])));
      marked = columns.filter(hasMarks);
    });

    it.each<[string, (column: Column) => boolean]>([
      ['missing rounds', (column) => hasMarks(column) && column.entries.some(({ lacksRounds }) => lacksRounds)],
      ['withheld values', (column) => hasMarks(column) && column.hasWithheldValue],
      ['a leading value without an error', ({ entries }) => !entries[0].hasError],
    ])('simulates columns with %s', (_, test) => expect(columns.filter(test).length).toBeGreaterThan(20));

    it('marks the leading value of every column that has marks', () =>
      expect(formatColumns(marked.filter(({ entries }) => !entries[0].mark))).toEqual([]));

    it('marks no value that is clearly behind another', () => {
      const isWrong = ({ entries }: Column): boolean =>
        entries.some((entry) => entry.mark && entries.some((rival) => isClearlyBehind(entry, rival)));
      expect(formatColumns(marked.filter(isWrong))).toEqual([]);
    });

    it('marks no value that is behind an unmarked one', () => {
      const isWrong = ({ entries }: Column): boolean =>
        entries.some(
          (entry) =>
            entry.mark && entries.some((rival) => !rival.mark && !isBound(rival) && rival.position < entry.position),
        );
      expect(formatColumns(marked.filter(isWrong))).toEqual([]);
      expect(marked.filter(({ entries }) => entries.some(({ note }) => note)).length).toBeGreaterThan(20);
    });

    // These counts apply if every value that passes the test is marked, so a note must make up for each lost mark.
    it('gives the true leader a mark or a note', () => {
      const found = marked.filter(({ entries }) =>
        entries.some(({ isTrueLeader, mark, note }) => isTrueLeader && (mark ?? note)),
      );
      expect([found.length, marked.length]).toEqual(input === 'requests' ? [1367, 1386] : [909, 914]);
    });

    it('marks neither a bound nor a value without an error', () => {
      const isWrong = ({ entries }: Column): boolean =>
        entries.some((entry) => (entry.mark ?? entry.note) && (isBound(entry) || !entry.hasError));
      expect(formatColumns(marked.filter(isWrong))).toEqual([]);
    });

    it('marks the mean latency only if the task has no medians', () => {
      const means = marked.filter(({ quantity }) => quantity === 'avg_latency');
      expect(formatColumns(means.filter(({ hasMedians }) => hasMedians))).toEqual([]);
      expect(means.length > 0).toBe(input === 'signals');
    });

    // Signals have no bounds, and their noise withholds most costs of 0.
    if (input === 'signals') return;

    it('simulates columns with a leading bound', () =>
      expect(columns.filter(({ entries }) => isBound(entries[0])).length).toBeGreaterThan(20));

    it('marks a free model if another is far more expensive', () => {
      const isExpensive = ({ hasError, interval }: Entry): boolean =>
        hasError && interval.low > Math.max(4e-6, 0.8 * interval.value);
      const withFree = columns.filter(
        ({ entries }) =>
          entries[0].isFree &&
          entries.every((entry) => !entry.isFree || (entry.hasError && !isBound(entry) && !entry.interval.is_range)) &&
          entries.some(isExpensive),
      );
      expect(withFree.length).toBeGreaterThan(20);
      expect(formatColumns(withFree.filter((column) => !hasMarks(column)))).toEqual([]);
    });
  });

  describe.each([
    ['few or no outliers', [0, 0.02]],
    ['two modes', [0.5]],
  ])('if the models are equal, with %s', (_, outliers) => {
    it('marks each measure in at most 5% of the views', () => {
      const columns = simulateColumns(input, 20, (random) => {
        const behaviour = drawBehaviour(random, outliers);
        return MODELS.map(() => behaviour);
      });
      const shares = QUANTITIES.map((quantity) => ({
        quantity,
        share: findShare(
          columns.filter((column) => column.quantity === quantity),
          hasMarks,
        ),
      }));
      expect(columns.length).toBeGreaterThan(400);
      expect(shares.filter(({ share }) => share > 0.05)).toEqual([]);
    });
  });
});
