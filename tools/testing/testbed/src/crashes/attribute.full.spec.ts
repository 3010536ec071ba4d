import { type PublishedResult } from '@secagg/protocol';
import { UnsafeDraw } from '@secagg/test-support/random';
import { Backlog, type Batch } from './backlog';
import { attribute } from './run-round';

const routers = ['router-0', 'router-1'];
const resultWith = (counts: Record<string, number>, participants = routers): PublishedResult =>
  ({
    participants,
    signal: {
      reward_signals: Object.fromEntries(
        Object.entries(counts).map(([key, total_samples]) => [key, { total_samples }]),
      ),
    },
  }) as unknown as PublishedResult;

describe('attributing batches to a published round', () => {
  let backlog: Backlog;
  let batches: Batch[];
  beforeEach(() => {
    backlog = new Backlog();
    batches = routers.map((router) => backlog.draw(new UnsafeDraw(router), router, [10, 10]) as Batch);
  });
  const both = { 'router-0:s0': 10, 'router-1:s0': 10 };
  const judge = (result: PublishedResult, round = 1, due = batches) =>
    attribute('exact', backlog, routers, round, result, due);

  it('assigns each batch to exactly one round', () => {
    expect(judge(resultWith(both))).toEqual({ included: batches, problems: [] });
    expect(batches.map(({ publishedIn }) => publishedIn)).toEqual([1, 1]);
    expect(judge(resultWith({}), 2, [])).toEqual({ included: [], problems: [] });
  });

  it.each([
    ['twice', both, undefined, /already published or abandoned/],
    ['only in part', { 'router-0:s0': 9 }, ['router-0'], /9 observations of batch router-0-0/],
    ['with an extra observation', { 'router-0:s0': 11 }, ['router-0'], /11 observations of batch router-0-0/],
    ['for a router that did not take part', both, ['router-0'], /router-1 did not take part/],
    ['under another task', { ...both, 'router-0:general': 10 }, undefined, /belong to no slot/],
    ['too late', { 'router-0:s0': 10 }, undefined, /router-1-\d+ was acknowledged before round 1 but is missing/],
  ])('detects a batch published %s', (what, counts, participants, problem) => {
    if (what === 'twice') judge(resultWith(both));
    const { problems } = judge(resultWith(counts, participants), 1, what === 'too late' ? batches : []);
    expect(problems.join('\n')).toMatch(problem);
  });

  it('keeps tracking batches after slots are replaced', () => {
    const { slots, done } = backlog.replaceSlot(routers);
    expect(slots.get('router-0')).toEqual([0, 1, 2, 3, 4]);
    done();
    judge(resultWith({ 'router-0:s0': 10 }), 1, []);
    // A slot stays in use while it has a waiting batch.
    expect(backlog.replaceSlot(routers).slots).toEqual(
      new Map([
        ['router-0', [1, 2, 3, 4, 5]],
        ['router-1', [0, 1, 2, 3, 4, 5]],
      ]),
    );
    expect(judge(resultWith({ 'router-0:s0': 10 }), 2, []).problems).toHaveLength(1);
  });

  it('allows a missing batch if held or its router is absent', () => {
    batches[1].mayBeHeld = true;
    expect(judge(resultWith({ 'router-0:s0': 10 })).problems).toEqual([]);
    expect(judge(resultWith({}, ['router-1'])).problems).toEqual([]);
  });

  it('detects a batch from an abandoned round in a later round', () => {
    for (const batch of batches) batch.undecidedIn.push(1);
    backlog.settled('router-0', new Map([[1, 'undecided']]));
    backlog.settled('router-1', new Map([[1, 'aborted']]));
    expect(backlog.waiting()).toEqual([batches[1]]);
    expect(judge(resultWith({ 'router-1:s0': 10 }), 2, backlog.waiting()).problems).toEqual([]);
    expect(judge(resultWith({ 'router-0:s0': 10 }), 3, []).problems).toEqual([
      expect.stringMatching(/round 3 contains 10 observations of router-0 .* already published or abandoned/),
    ]);
  });

  describe('with a period', () => {
    const judgeFrom = (offsetMs: number, counts: Record<string, number>): readonly string[] => {
      const [batch] = batches;
      batch.acknowledgedAtMs = batch.createdAtMs;
      const period = { start_ms: batch.createdAtMs + offsetMs, round_time_ms: batch.createdAtMs + 5000 };
      return attribute('recommended', backlog, routers, 1, resultWith(counts), [batch], period).problems;
    };

    it('expires a batch from before the period', () => {
      expect(judgeFrom(1000, {})).toEqual([]);
      expect(backlog.waiting('router-0')).toEqual([]);
    });

    it('detects a published batch from before the period', () => {
      expect(judgeFrom(1000, { 'router-0:s0': 10 })).toEqual([expect.stringContaining('before its period')]);
    });

    it('detects a missing batch from within the period', () => {
      expect(judgeFrom(-1000, {})).toEqual([expect.stringContaining('is missing')]);
    });
  });

  it('identifies batches despite noise', () => {
    const noisy = new Backlog();
    const batch = noisy.draw(new UnsafeDraw('noisy'), 'router-0', [50, 50]) as Batch;
    expect(attribute('noisy', noisy, routers, 1, resultWith({ 'router-0:s0': 47, 'router-1:s2': 3 }), [batch])).toEqual(
      { included: [batch], problems: [] },
    );
    expect(attribute('noisy', noisy, routers, 2, resultWith({ 'router-0:s0': 47 }), []).problems).toHaveLength(1);
  });
});
