/** Runs today's `@secagg/ai-sdk` against released nodes. */
import { createOpenAI } from '@ai-sdk/openai';
import { createRoutedModel } from '@secagg/ai-sdk';
import { extractRelease, RELEASES } from '@secagg/testbed/last-release';
import { selectVersions } from '@secagg/testbed/versions';
import { type Behaviour, type Provider, startProvider } from '@secagg/mock-services/provider';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import { streamText } from 'ai';
import { Fleet } from '../support/fleet';
import { setUpManually } from '../support/manual-setup';

describe.each(selectVersions(RELEASES))('with the node of %s', (release) => {
  const fleet = new Fleet(['router-0']);
  const controller = new AbortController();
  let provider: Provider;
  const behaviours: Behaviour[] = [{ fault: 'overflow_event', beforeContent: true }, 503, 'abort'];

  beforeAll(async () => {
    fleet.program = extractRelease(release);
    await setUpManually(fleet, []);
    await fleet.startNode('router-0', { SECAGG_COORDINATOR_URL: await claimUnreachableUrl() });
    await fleet.waitForPriors('router-0');
    provider = await startProvider(async ({ model, messages }) => {
      // Respond only after all calls are ranked, because the report of one call could change the model of the next.
      await until(() => provider.calls.length >= behaviours.length);
      const behaviour = behaviours[Number(/Case (\d)/.exec(JSON.stringify(messages))?.[1])];
      if (behaviour === 'abort') controller.abort();
      return model === 'first' ? behaviour : 'Hello';
    });
  });
  afterAll(async () => {
    provider?.close();
    await fleet.close();
  });

  it('ranks, and does not count an aborted call', async () => {
    const { url } = fleet.node('router-0');
    const openai = createOpenAI({ baseURL: `${provider.url}/v1`, apiKey: 'none' });
    const warnings: string[] = [];
    const model = createRoutedModel({
      node: url,
      models: { first: openai.chat('first'), second: openai.chat('second') },
      timeoutMs: 60_000,
      onWarning: (message) => warnings.push(message),
    });
    const call = { model, providerOptions: { secagg: { task: 'chat' } }, onError() {} };
    await Promise.all(
      behaviours.map(async (behaviour, i) => {
        const abortSignal = behaviour === 'abort' ? controller.signal : undefined;
        await streamText({ ...call, prompt: `Case ${i}`, abortSignal }).consumeStream();
      }),
    );
    await model.flush(60_000);
    // The first release also counts the overflow, as it does every reported failure.
    const expected = { 'first:chat': release === 'f2396c9b' ? 2 : 1, 'second:chat': 2 };
    if (RELEASES.indexOf(release) <= RELEASES.indexOf('5fcc3919')) {
      // These releases store no routed request for rounds, so they list no names.
      expect((await fleet.status('router-0')).reports?.accepted).toBe(expected['first:chat'] + expected['second:chat']);
    } else {
      const names = (await (await fetch(`${url}/v1/names`)).json()) as { keys: { key: string; waiting: number }[] };
      expect(Object.fromEntries(names.keys.map(({ key, waiting }) => [key, waiting]))).toMatchObject(expected);
    }
    expect(warnings.filter((warning) => !warning.includes('too old'))).toEqual([]);
  });
});
