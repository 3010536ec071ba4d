import { createTasks } from '@secagg/fixtures/tasks';
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal';
import { type CoordinatorJournal, type EventListener } from '../journal/journal';
import { followScores } from './sharing';

const published = (key: string): CoordinatorEvent => ({ type: 'round-published', key, sums: [] });
const settled = () => new Promise<void>((resolve) => setImmediate(resolve));

function follow(
  waitUntilWritten: (key: string) => Promise<void>,
  refresh: (cluster: string) => Promise<void>,
  clusters: object[] = [],
) {
  const rounds = new Map(['a/1', 'b/7'].map((key) => [key, { verified: { config: { cluster: key.split('/')[0] } } }]));
  let report: EventListener = () => undefined;
  const journal = {
    state: { rounds, view: { policy: { clusters } } } as unknown as CoordinatorState,
    onEvent: (listener: EventListener) => {
      report = listener;
    },
  };
  const errors: unknown[] = [];
  const following = followScores(
    {
      journal: journal as Pick<CoordinatorJournal, 'state' | 'onEvent'> as CoordinatorJournal,
      tasks: createTasks(errors),
    },
    { waitUntilWritten },
    refresh,
  );
  following.start?.();
  const stop = () => following.stop?.();
  return { report: (event: CoordinatorEvent, elsewhere: boolean) => report(event, elsewhere), errors, stop };
}

it("reloads a cluster's scores once any replica stores a published round", async () => {
  const writing = new Map<string, () => void>();
  const refreshed: string[] = [];
  const { report, errors, stop } = follow(
    (key) => new Promise((resolve) => writing.set(key, resolve)),
    async (cluster) => void refreshed.push(cluster),
  );
  report(published('a/1'), true);
  report(published('b/7'), false);
  report({ type: 'round-undecided', key: 'a/1' }, true);
  report(published('c/1'), true);
  await settled();
  expect([...writing.keys()]).toEqual(['a/1', 'b/7']);
  expect(refreshed).toEqual([]);
  writing.get('b/7')?.();
  await settled();
  expect(refreshed).toEqual(['b']);
  writing.get('a/1')?.();
  await settled();
  expect(refreshed).toEqual(['b', 'a']);
  expect(errors).toEqual([]);
  stop();
});

it('reports a failure to reload the scores', async () => {
  const { errors, stop } = follow(
    async () => undefined,
    () => Promise.reject(new Error('broken')),
    [{ cluster: 'a' }],
  );
  await settled();
  expect(errors).toEqual([new Error('broken')]);
  stop();
});
