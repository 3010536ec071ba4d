import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { createPair, createRequests, History } from './history';

const SIGNED = { signed: createSignedLayout() };
const createSpread = (latency: number) =>
  [0.5, 1, 1.5].flatMap((factor) => createRequests('a:chat', { count: 1600, latency: factor * latency }));

describe('with histograms', () => {
  it.each([
    [0.1, 0.2],
    [2, 600],
    [70, 200],
  ])('detects a slowdown from %f to %f s in one round', (before, after) => {
    const history = new History().add(10, createSpread(before), SIGNED).add(1, createSpread(after), SIGNED);
    const [{ measure, change }] = history.report.regressions;
    expect(measure).toBe('latency');
    expect(Math.abs(change.value / (after - before) - 1)).toBeLessThan(0.15);
  });
});

describe('when a quarter of the requests have long answers', () => {
  const long = createRequests('a:chat', { count: 1600, latency: 40 });
  const listRegressions = (latency: number) =>
    new History().add(10, createSpread(2), SIGNED).add(1, [...createSpread(latency), ...long], SIGNED).report
      .regressions;

  it('raises no alarm if the other requests are unchanged', () => {
    expect(listRegressions(2)).toEqual([]);
  });

  it('detects that the other requests became slower', () => {
    expect(listRegressions(4)).toMatchObject([{ measure: 'latency' }]);
  });
});

it('detects a slowdown while the traffic shifts to a faster task', () => {
  const createMix = (fast: number, factor: number) => [
    ...createRequests('a:chat', { count: fast, latency: factor }),
    ...createRequests('a:code', { count: 10_000 - fast, latency: 10 * factor }),
  ];
  const history = new History().add(10, createMix(2000, 1), SIGNED).add(1, createMix(8000, 3), SIGNED);
  expect(history.report.regressions).toMatchObject([{ measure: 'latency' }]);
});

describe('after an upgrade to histograms', () => {
  it('does not mistake the end of clipping for a slowdown', () => {
    expect(new History().add(10, createSpread(200)).add(20, createSpread(200), SIGNED).report.regressions).toEqual([]);
  });

  it('retains the baseline of success rates', () => {
    const history = new History()
      .add(10, createRequests('a:chat'))
      .add(1, createRequests('a:chat', { success: 0.7 }), SIGNED);
    expect(history.report.regressions).toMatchObject([{ measure: 'success' }]);
  });

  it('reads comparisons in their own units', () => {
    const history = new History().add(10, createPair('a', 'b', 0.2)).add(1, createPair('a', 'b', -0.2), SIGNED);
    expect(history.report.regressions).toMatchObject([
      { model: 'a', measure: 'comparison', change: { value: expect.closeTo(-0.4, 1) } },
    ]);
  });
});
