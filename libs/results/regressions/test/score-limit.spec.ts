import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { describeRegression } from '../src/describe';
import { createRequests, History } from './history';

const withLimit = (maxScores?: number) => ({
  signed: createSignedLayout({ pairs: { models: ['a'], maxRequests: 2500, quotas: true, maxScores } }),
});
const createRows = (values: { quality?: number; success?: number } = {}) => createRequests('a:general', values);

describe.each([
  [undefined, 250, 'from none to 250'],
  [250, 1000, 'from 250 to 1000'],
  [250, undefined, 'from 250 to none'],
])('when the limit on scores changes from %s to %s', (before, after, text) => {
  const start = (): History => new History().add(12, createRows(), withLimit(before));

  it.each([0, 5])('names the change in an alarm about quality after %i rounds', (rounds) => {
    const history = start().add(rounds, createRows(), withLimit(after));
    const [regression] = history.add(3, createRows({ quality: 0.4 }), withLimit(after)).report.regressions;
    expect(regression).toMatchObject({
      measure: 'quality',
      score_limit_changed: { round: 13, before: before ?? null, after: after ?? null },
    });
    expect(describeRegression(regression)).toContain(`the limit on scores changed ${text} in round 13`);
  });

  it('raises no alarm if quality is unchanged', () => {
    expect(start().add(8, createRows(), withLimit(after)).report.regressions).toEqual([]);
  });

  it('does not name it in an alarm about success', () => {
    const { regressions } = start().add(3, createRows({ success: 0.5 }), withLimit(after)).report;
    expect(regressions.map(({ measure, score_limit_changed: change }) => [measure, change])).toEqual([
      ['success', undefined],
    ]);
  });
});

it('names no change if the limit has always applied', () => {
  const history = new History()
    .add(12, createRows(), withLimit(250))
    .add(3, createRows({ quality: 0.4 }), withLimit(250));
  expect(history.report.regressions).toEqual([expect.not.objectContaining({ score_limit_changed: expect.anything() })]);
});
