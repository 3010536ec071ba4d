/** Checks that the hook's version reaches the status, and nothing else. */
import { useTestNode } from '../support/use-test-node';
import { readWaitingOutcomes } from '../support/waiting-outcomes';

const node = useTestNode();
beforeEach(() => node.start());

async function reportCall(fields: object): Promise<unknown> {
  const endTime = Date.now() / 1000;
  const call = { id: 'call', status: 'success', model_group: 'm', startTime: endTime - 1, endTime, ...fields };
  await node.call('POST', '/v1/ingest/litellm', JSON.stringify([call]));
  const due = (await node.call('GET', '/v1/status')).json?.due as { reason: string }[];
  return due.find(({ reason }) => reason === 'hook_outdated');
}

it('counts the call of an outdated hook, and advises its replacement', async () => {
  expect(
    await reportCall({ response_cost_failure_debug_info: false, secagg: { hook_version: '0.18.0' } }),
  ).toMatchObject({
    severity: 'due',
    remedies: [
      {
        command: ['litellm', 'init', '--force'],
        text: expect.stringMatching(/10 minutes .+ if a current hook has reported .+ otherwise after a day/) as string,
      },
    ],
  });
  for (const path of ['/metrics', '/readyz'])
    expect((await node.call('GET', path)).text).not.toContain('hook_outdated');
  expect(node.logged()).not.toContain('hook_outdated');
  expect(await readWaitingOutcomes(node)).toEqual({ m: ['success'] });
});

it("gives no such advice for LiteLLM's own log", async () => {
  expect(await reportCall({ response_cost_failure_debug_info: null })).toBeUndefined();
});
