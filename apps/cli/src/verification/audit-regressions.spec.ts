import { buildRegressionReport } from '@secagg/regressions/report';
import { type RoundSummary, summariseRound } from '@secagg/regressions/summary';
import { trackRegressions } from '@secagg/regressions/track';
import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { verifyReport } from './audit-regressions';

const fields = buildSignedFields(createSignedLayout({ pairs: { models: ['a'], maxRequests: 2500 } }));
const layout = { keys: ['a:general'], fields, max_requests_per_router: 5000 } as RoundLayout;

function summarise(failures: number, index: number): RoundSummary {
  const rows = Array.from({ length: 100 }, (_, i) => ({
    model: 'a',
    task: 'general',
    success: i >= failures,
    latency_s: 2,
  }));
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 0 } as const;
  return summariseRound({ round: index + 1, timeMs: index, participants: 5, layout, source });
}

describe("if the estimated start is later than the start of the alarm's window", () => {
  const rounds = [...new Array<number>(10).fill(1), 8, 20, 20, 20, 20].map(summarise);
  const current = buildRegressionReport(rounds);
  const state = trackRegressions(rounds);
  const episodes = state.episodes.map((episode) => ({ ...episode, estimate: undefined }));
  const released = buildRegressionReport(rounds, { ...state, episodes });

  it.each([
    ['this release', current, 12],
    ['an earlier release', released, 11],
  ])('accepts the report of %s', (_, served, round) => {
    expect(served.regressions).toMatchObject([{ start: { round } }]);
    expect(verifyReport(rounds, served)).toEqual(current);
  });

  it('accepts a report that also names a change of the members', () => {
    const members_changed = { time: new Date(11).toISOString(), began: 1, stopped: 1 };
    const regressions = current.regressions.map((entry) => ({ ...entry, members_changed }));
    expect(verifyReport(rounds, { ...current, regressions })).toEqual(current);
  });

  it('rejects any other start', () => {
    const regressions = current.regressions.map((entry) => ({ ...entry, start: { ...entry.start, round: 10 } }));
    expect(() => verifyReport(rounds, { ...current, regressions })).toThrow('the transcripts show');
  });
});
