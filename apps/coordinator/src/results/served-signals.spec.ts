import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RuntimeState } from '../state/runtime-state';
import { ServedSignals } from './results';

const cluster = 'c0ffee';
/** The outcome of each round, in order. */
type Scenario = ('useful' | 'empty' | 'aborted' | 'running')[];

function setUp(story: Scenario) {
  const latestRound = new Map([[cluster, story.length]]);
  const told: number[] = [];
  const signalOf = (round: number) =>
    JSON.stringify({
      signal: { aggregation_round: round, timestamp: '2026-01-01T00:00:00.000Z', reward_signals: { 'a:b': {} } },
      withheld: [],
    });
  const runtime = {
    journal: { state: { latestRound } },
    store: {
      finishedRound: (key: string) => {
        const round = story.findIndex((_, i) => roundKey(cluster, i + 1) === key) + 1;
        const phase = story[round - 1] === 'aborted' ? 'aborted' : 'published';
        const record = { key, round, phase, finishedAtMs: 1000 * round };
        return Promise.resolve(story[round - 1] === 'running' ? undefined : record);
      },
      latestSignal: () => {
        const round = story.lastIndexOf('useful') + 1 || story.lastIndexOf('empty') + 1;
        return Promise.resolve(round === 0 ? undefined : signalOf(round));
      },
    },
  } as unknown as RuntimeState;
  const metrics = {
    lastRound: (_cluster: string, atMs: number) => void told.push(atMs),
    signalServed: (_cluster: string, { atMs }: { atMs: number }) => expect(atMs).toBe(told.at(-1)),
  };
  const served = new ServedSignals(runtime, metrics);
  const next = async (how: Scenario[number]) => {
    story.push(how);
    latestRound.set(cluster, story.length);
    return (await served.get(cluster))?.round;
  };
  return { served, told, story, next };
}

it('serves the latest usable result with its original timestamp', async () => {
  const { served, told, next } = setUp(['useful']);
  expect((await served.get(cluster))?.round).toBe(1);
  for (const how of ['aborted', 'empty', 'running'] as const) expect(await next(how)).toBe(1);
  expect(await next('useful')).toBe(5);
  expect(told).toEqual([1000, 5000]);
});

it.each<[Scenario, number | undefined]>([
  [['aborted'], undefined],
  [['running'], undefined],
  [['useful', 'aborted', 'aborted'], 1],
  [['useful', 'aborted', 'running'], 1],
  [['empty'], 1],
])('restores %j after a restart and serves round %p', async (story, round) => {
  const { served } = setUp(story);
  expect((await served.get(cluster))?.round).toBe(round);
});
