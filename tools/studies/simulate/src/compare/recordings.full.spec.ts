import { JUDGE_CALL_USD } from '@secagg/sandbox/compare/simulated-judge';
import { uniform } from '@secagg/test-support/random';
import { measureRecordedPairs } from './recorded-pairs';
import { createRecordedJudge } from './recordings';

describe('recorded verdicts', () => {
  it('are oriented by the human vote, and favour neither of equal answers', () => {
    const judge = createRecordedJudge([{ judge: 'j', verdicts: ['cc', 'bb', 'cc'], human: [1, -1, 0] }], 'j');
    const random = uniform(1);
    const draw = (baseline: boolean, challenger: boolean) =>
      [...new Set(Array.from({ length: 30 }, () => judge(baseline, challenger, random)))].sort();
    expect([draw(false, true), draw(true, false), draw(true, true)]).toEqual([['win'], ['loss'], ['loss', 'win']]);
  });

  it.each(['file', 'node'])('recommend only the better model in the mode %s', (mode) => {
    const verdicts = Object.entries({ cc: 240, bb: 110, bc: 125, tt: 25 }).flatMap(([pair, count]) =>
      Array<string>(count).fill(pair),
    );
    const options = { dailyRequests: 4000, seeds: 10, judgeCallUsd: JUDGE_CALL_USD } as const;
    expect(measureRecordedPairs([{ judge: 'j', verdicts }], options)).toMatchObject({
      [`${mode}: ahead by 10 or more`]: { recommended: 1, judge_rejected: 0 },
      [`${mode}: behind by more than 3`]: { recommended: 0 },
    });
  });
});
