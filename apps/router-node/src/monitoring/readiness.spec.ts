/** Tests that the unauthenticated readiness check is cheap and does not reveal how busy the store is. */
import { SecaggError } from '@secagg/schema';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { Readiness, type ReadinessSources } from './readiness';

/** Builds a node whose store checks finish only when the test settles them. */
function node() {
  const looks: { resolve: () => void; reject: (error: Error) => void }[] = [];
  const store = { unlocked: () => Promise.resolve(), check: () => undefined };
  const observations = {
    check: () => new Promise<void>((resolve, reject) => looks.push({ resolve, reject })),
  };
  const router = { store, observations, log: pino({ level: 'silent' }), metrics: { notReady: () => undefined } };
  return { readiness: new Readiness(router as unknown as ReadinessSources, false, { declined: undefined }), looks };
}
const yieldToEventLoop = () => new Promise((resolve) => setTimeout(resolve, 5));

it('responds immediately and shares one store check among concurrent callers', async () => {
  const { readiness, looks } = node();
  for (let asked = 0; asked < 100; asked++) expect(readiness.storeProblems()).toEqual([]);
  await until(() => looks.length > 0);
  for (let asked = 0; asked < 100; asked++) expect(readiness.storeProblems()).toEqual([]);
  await yieldToEventLoop();
  expect(looks).toHaveLength(1);
});

it('reports the result of the previous check', async () => {
  const { readiness, looks } = node();
  readiness.storeProblems();
  await until(() => looks.length > 0);
  looks[0].reject(new Error('the disk is full'));
  await until(() => readiness.storeProblems().length > 0);
  expect(readiness.storeProblems()).toMatchObject([{ reason: 'store_unwritable' }]);
});

describe('when the node declines rounds because of its own limits', () => {
  it('does not treat a failed request as part of an outage', () => {
    const config = { standalone: false };
    const router = { config, log: pino({ level: 'silent' }), metrics: { notReady: () => undefined } };
    const readiness = new Readiness(router as unknown as ReadinessSources, false, { declined: undefined });
    const listConditions = jest.spyOn(readiness, 'listConditions');
    const error = new SecaggError('unavailable', 'the parent did not respond', { unreachable: true });

    listConditions.mockReturnValue([{ reason: 'own_limits' }] as never);
    expect(readiness.explains(error)).toBe(false);
    listConditions.mockReturnValue([{ reason: 'own_limits' }, { reason: 'coordinator_unreachable' }] as never);
    expect(readiness.explains(error)).toBe(true);
  });
});
