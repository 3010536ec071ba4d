/** Sets up a fleet with certificates that are issued by hand, and verifies a result as an operator would. */
import { Fleet } from '../support/fleet';
import { setUpManually, startEpoch } from '../support/manual-setup';

const routers = ['router-0', 'router-1', 'router-2'];
const fleet = new Fleet(routers);
afterAll(() => fleet.close());

const secagg = (...args: string[]) => fleet.secagg(...args);

it('goes from an empty directory to a verified result', async () => {
  const policy = '--committee 3 --threshold 2 --min-participants 2 --assumed-colluders 0 --unsafe-no-noise';
  const plan = { minParticipantsPerGroup: 2, privacy: { rho: 'unsafe-none' } };
  await setUpManually(fleet, policy.split(' '), plan);
  const { cluster } = fleet;
  const { url } = await fleet.startCoordinator();
  const nodes = await Promise.all(
    routers.map(async (id) => (await fleet.startNode(id, { SECAGG_UNSAFE_NO_NOISE: 'true' })).url),
  );
  expect(await startEpoch(fleet)).toMatchObject({ epoch: 1, members: routers, threshold: 2 });
  for (const [i, node] of nodes.entries()) {
    const body = JSON.stringify(
      Array.from({ length: 10 }, (_, j) => ({ model: 'm', task: 'chat', success: j < 5 + i, latency_s: 1 + i })),
    );
    expect(
      (
        await fetch(`${node}/v1/observations`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body,
        })
      ).status,
    ).toBe(202);
  }
  const started = await fleet.operate(`round start ${url} --operator fleet/parties/alice --cluster ${cluster}`);
  expect(started).toMatchObject({ round: 1, epoch: 1, keys: 2 });
  await fleet.finishRound(await fleet.waitForRound());
  expect(await secagg('round', 'status', url, '--cluster', cluster, '--wait-s', '60')).toMatchObject({
    phase: 'published',
    contributions: 3,
  });

  const result = (await secagg('round', 'result', url, '--cluster', cluster, '--authority', 'fleet/authority.pub')) as {
    participants: string[];
    signal: { reward_signals: Record<string, Record<string, number>> };
  };
  expect(result.participants).toEqual(routers);
  expect(Object.keys(result.signal.reward_signals)).toEqual(['m:chat']);
  const { total_samples, success_rate, avg_latency } = result.signal.reward_signals['m:chat'];
  expect(total_samples).toBe(30);
  expect(success_rate).toBeCloseTo(0.6, 4);
  // Latency covers only the successes, of which the three routers have 5, 6 and 7.
  expect(avg_latency).toBeCloseTo(38 / 18, 1);

  expect(
    await secagg('audit', url, '--cluster', cluster, '--authority', 'fleet/authority.pub', '--json'),
  ).toMatchObject({ verified: true, round: 1, outcome: 'opened' });
  await secagg('fleet', 'coordinator', url);
  expect(await secagg('audit', '--json')).toMatchObject({ verified: true, round: 1 });
  expect(await secagg('decision', url, '--round', '1', '--json')).toMatchObject({ verified: true });
  expect(await secagg('evidence', 'list', '--json')).toEqual({ evidence: [] });
  await secagg('fleet', 'init', 'trial', '--cluster', 'eu', '--models', 'm', '--dir', 'other');
  await expect(secagg('audit', url, '--cluster', cluster, '--authority', 'other/authority.pub')).rejects.toThrow(
    'NOT VERIFIED',
  );

  // The coordinator and a node that has verified the round must serve the same decision.
  const decision = await secagg(
    'decision',
    url,
    '--cluster',
    cluster,
    '--round',
    '1',
    '--authority',
    'fleet/authority.pub',
    '--json',
    '--out',
    'decision.cbor',
  );
  expect(decision).toMatchObject({ verified: true, decision: 'ready', contributions: 3 });
  expect(
    await secagg(
      'decision',
      nodes[1],
      '--cluster',
      cluster,
      '--round',
      '1',
      '--authority',
      'fleet/authority.pub',
      '--json',
    ),
  ).toMatchObject({ decision: 'ready', round: 1 });
  expect(
    await secagg('decision', 'decision.cbor', '--authority', 'fleet/authority.pub', '--send', nodes[2], '--json'),
  ).toMatchObject({ decision: 'ready', outcome: 'included' });

  await secagg('fleet', 'policy', '--cluster', 'eu', '--min-participants', '3', '--quarantine-rounds', '20');
  expect(await secagg('fleet', 'publish', url)).toMatchObject({ policy: 2, roster: 1 });
  expect(await secagg('budget', 'show', nodes[0])).toMatchObject({
    id: 'router-0',
    protects: 'window',
    protected: 'There is no privacy guarantee: round 1 had no noise and published exact values.',
    rho: { spent: 0, request: 0 },
  });
  expect(await secagg('budget', 'history', nodes[0], '--limit', '5')).toEqual({
    protects: 'window',
    protected: expect.any(String) as string,
    entries: [],
    next_before: null,
  });
});
