/** Situations that steady, simulated traffic does not contain. */
import { describeRegression } from '../src/describe';
import { listRegressionConditions } from '../src/problems';
import { createRequests, History } from './history';

const EXACT = { isExact: true };
const healthy = createRequests('a:x', { success: 0.99 });
const failing = createRequests('a:x', { success: 0.5 });
const trickle = createRequests('a:x', { success: 1, count: 50 });

it('reports an outage despite earlier dips in the baseline', () => {
  const history = new History();
  for (const success of [0.95, 0.85, 0.99, 0.5, 0.8, 0.99, 0.99, 0.99, 0.99, 0.45])
    history.add(1, createRequests('a:x', { success }));
  expect(history.report.regressions).toMatchObject([{ measure: 'success', start: { round: 10 } }]);
});

it('ignores longer answers in one of several tasks', () => {
  const rows = (latency: number) =>
    ['x', 'y', 'z'].flatMap((task) => createRequests(`a:${task}`, task === 'x' ? { latency } : {}));
  expect(new History().add(10, rows(4), EXACT).add(2, rows(9), EXACT).report.regressions).toEqual([]);
});

it('reports a change of participants at the start', () => {
  const [regression] = new History().add(10, healthy).add(1, failing, { participants: 7 }).report.regressions;
  expect(describeRegression(regression)).toContain('when the participants changed from 6 to 7');
});

describe('after a permanent change', () => {
  const start = () => new History().add(10, healthy).add(44, failing);

  it('ends the alarm after 44 rounds, without calling it a recovery', () => {
    const expected = { regressions: [], ended: [], new_levels: [{ start: { round: 11 }, end: { round: 54 } }] };
    expect(start().add(10, failing).report).toMatchObject(expected);
  });

  it('measures the next fall from the new level', () => {
    const { report } = start().add(1, createRequests('a:x', { success: 0.3 }));
    expect(report.regressions).toMatchObject([{ baseline: expect.closeTo(0.5, 1) }]);
  });
});

describe('when routers fail over', () => {
  it('shows the collapse until the traffic returns', () => {
    const history = new History().add(10, healthy).add(4, trickle);
    expect(history.report.collapsed_traffic).toMatchObject([{ model: 'a', start: { round: 11 } }]);
    expect(listRegressionConditions(history.report, 'operator')).toMatchObject([{ reason: 'traffic_collapsed' }]);
    expect(history.add(1, healthy).report.collapsed_traffic).toEqual([]);
  });

  it('reports a recovery only after the traffic returns', () => {
    const history = new History().add(10, healthy, EXACT).add(1, failing, EXACT).add(4, trickle, EXACT);
    expect(history.report).toMatchObject({ regressions: [{ stale: true }], ended: [] });
    expect(history.add(1, healthy, EXACT).report.ended).toMatchObject([{ reason: 'recovered' }]);
  });
});

it('does not mistake quiet nights for a collapse', () => {
  const history = new History();
  for (let day = 0; day < 5; day++) history.add(3, healthy, EXACT).add(1, trickle, EXACT);
  expect(history.report.collapsed_traffic).toEqual([]);
});

it('stops reporting the usual dips of an unsteady model, but not outages', () => {
  const dip = createRequests('a:x', { success: 0.92 });
  const history = new History().add(10, healthy, EXACT);
  for (let i = 0; i < 2; i++) history.add(9, dip, EXACT).add(1, healthy, EXACT);
  expect(history.add(1, dip, EXACT).report).toMatchObject({ regressions: [], ended: { length: 2 } });
  expect(history.add(1, failing, EXACT).report.regressions).toHaveLength(1);
});
