/** Measures how often the marks are wrong, in seeded fleets with twelve models and three tasks. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { type FleetRow, listFleetRows } from '@secagg/dashboard/models/fleet-rows';
import { createRoundSimulator, type FleetOptions, type Traffic } from '@secagg/fixtures/uneven-rounds';
import { buildRegressionReport } from '@secagg/regressions/report';
import { readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type DisplayedQuantity } from '@secagg/schema/internal/signal/quantities';

const MODELS = Array.from({ length: 12 }, (_, i) => `m${i}`);
const TASKS = ['chat', 'code', 'general'];
const USUAL: Traffic = { requests: 1000, success: 0.97, quality: 0.8, latency: 2, cost: 4e-6, scored: 0.1, priced: 1 };
/** The relative traffic in the four rounds of a day. */
const LOADS = [0.3, 1, 2, 1];
const stored = { signal: { cluster_hash: 'ab' }, privacy: { unit: 'request' } } as PublishedSignal;

/** One task in one period of the table. */
interface View {
  readonly task: string;
  readonly result: PublishedSignal;
  readonly rows: readonly FleetRow[];
}

type Changes = (model: number, round: number) => Partial<Traffic>;

/** The tasks have the same traffic but independent samples, so each week yields three views for each length. */
function simulateViews(input: FleetOptions['input'], weeks: number, getChanges: Changes, lengths = [28]): View[] {
  const simulate = createRoundSimulator('marks', { input, models: MODELS });
  return Array.from({ length: weeks }).flatMap(() => {
    const rounds = simulate(28, (_router, _task, round, model) => ({ ...USUAL, ...getChanges(model, round) }));
    return lengths.flatMap((length) => {
      const result = serveSignal(stored, rounds.slice(0, length));
      const rows = listFleetRows({ report: buildRegressionReport([]), result });
      return TASKS.map((task) => ({ task, result, rows: rows.filter((row) => row.task === task) }));
    });
  });
}

const readMark = ({ rows }: View, model: string, quantity: DisplayedQuantity): string | undefined =>
  rows.find(({ name }) => name === model)?.cells[quantity]?.mark;
const listMarked = (view: View, quantity: DisplayedQuantity): string[] =>
  MODELS.filter((model) => readMark(view, model, quantity));
const findShare = (views: readonly View[], test: (view: View) => boolean): number =>
  views.filter(test).length / views.length;

describe.each([
  ['requests', ['latency_p50', 'latency_p95', 'speed_p50']],
  ['signals', ['avg_latency']],
] as const)('with %s', (input, timings) => {
  const quantities = ['success_rate', 'quality_score', 'cost_efficiency', ...timings] as const;

  describe('if one model leads narrowly, and two are behind', () => {
    const CHANGES: Partial<Traffic>[] = [
      { success: 0.975, quality: 0.81, latency: 1.9, cost: 3.8e-6 },
      { success: 0.925, quality: 0.7, latency: 3.8, cost: 7.6e-6 },
      { success: 0.8, quality: 0.4, latency: 20, cost: 4e-5 },
    ];
    let views: View[];
    beforeAll(() => {
      views = simulateViews(input, 14, (model) => CHANGES[model] ?? {});
    });

    it.each(quantities)('marks the leader in %s, and neither of the two', (quantity) => {
      const isRight = (view: View): boolean =>
        listMarked(view, quantity)
          .filter((model) => MODELS.indexOf(model) < CHANGES.length)
          .join() === 'm0';
      expect(findShare(views, isRight)).toBeGreaterThanOrEqual(0.95);
    });
  });

  describe.each<[string, Changes]>([
    ['even traffic', () => ({})],
    ['uneven traffic', (model, round) => ({ requests: 4000 * 0.75 ** model * LOADS[round % 4] })],
    ['uneven traffic and rare outliers', (model) => ({ requests: 4000 * 0.8 ** model, cost: 1e-6, outliers: 0.02 })],
  ])('if the models are equal, with %s', (_, getChanges) => {
    it('marks each measure in at most 5% of the views', () => {
      const views = simulateViews(input, 7, getChanges, [28, 4, 1]);
      for (const quantity of quantities) {
        const compared = views.filter(
          ({ task, result }) =>
            MODELS.filter((model) => result.pooled?.pairs?.[`${model}:${task}`]?.total_errors?.[quantity]).length > 1,
        );
        const share = findShare(compared, (view) => listMarked(view, quantity).length > 0);
        expect([quantity, compared.length > 20, share <= 0.05]).toEqual([quantity, true, true]);
      }
    });
  });
});

describe('if the model with the highest values has less data', () => {
  const LEADER = { success: 1, quality: 1, latency: 0.2, cost: 1e-6 };
  const simulateWith = (getLeader: (round: number) => Partial<Traffic>, length: number): View => {
    const getChanges: Changes = (model, round) =>
      [{ ...LEADER, ...getLeader(round) }, {}, { success: 0.8, quality: 0.4, latency: 20 }][model] ?? { requests: 0 };
    return simulateViews('requests', 1, getChanges, [length])[0];
  };

  it('marks it although it lacks many rounds', () => {
    const view = simulateWith((round) => ({ requests: round % 4 === 0 ? 1000 : 0 }), 28);
    expect(view.result.pooled?.pairs?.['m0:chat'].missing_rounds).toHaveLength(21);
    expect([listMarked(view, 'success_rate'), listMarked(view, 'latency_p50')]).toEqual([['m0'], ['m0']]);
  });

  it('does not mark its withheld quality', () => {
    const view = simulateWith(() => ({ scored: 0 }), 28);
    expect([listMarked(view, 'success_rate'), listMarked(view, 'quality_score')]).toEqual([['m0'], ['m1']]);
  });

  it('marks nothing in the column with its lower bound', () => {
    const view = simulateWith(() => ({ requests: 300 }), 1);
    expect(readDisplayedValue(view.result, 'm0:chat', 'latency_p95')?.high).toBe(Infinity);
    expect(listMarked(view, 'latency_p95')).toEqual([]);
  });

  it('marks its success rate, whose interval ends at 100%', () => {
    const view = simulateWith(() => ({}), 28);
    expect(readDisplayedValue(view.result, 'm0:chat', 'success_rate')?.high).toBe(1);
    expect(readMark(view, 'm0', 'success_rate')).toBe('highest');
  });
});
