import { type NodeConnection, NodeTimeoutError } from './node-connection';
import { ProblemReporter } from './problems';
import { Ranker } from './ranker';

afterEach(() => jest.useRealTimers());

it('reports a ranking timeout immediately, and counts later unranked calls', async () => {
  jest.useFakeTimers();
  const sent: unknown[] = [];
  const node = {
    post: () => Promise.reject(new NodeTimeoutError()),
    postWarnings: async (body: string) => void sent.push(...(JSON.parse(body) as { warnings: unknown[] }).warnings),
    warn: jest.fn(),
  };
  const ranker = new Ranker(node as unknown as NodeConnection, new ProblemReporter(node), 50);
  for (let i = 0; i < 10; i++) {
    await ranker.rank({ candidates: ['small'] });
    await jest.advanceTimersByTimeAsync(400);
  }
  expect(sent).toMatchObject([{ code: 'ranking_timeout', count: 1 }]);
  await jest.advanceTimersByTimeAsync(600_000);
  expect(sent).toMatchObject([{ count: 1 }, { count: 9 }]);
  expect(node.warn.mock.calls).toEqual([[expect.stringContaining('raise the option timeoutMs'), expect.anything()]]);
});
