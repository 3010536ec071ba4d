/**
 * Tests GET /v1/signal for a round whose groups are combined by median. The report on the groups must match an
 * independent audit.
 */
import { auditTranscript } from '@secagg/protocol';
import { publishedResult } from '@secagg/protocol/internal';
import { eventually } from '@secagg/test-support/wait';
import { findRouters } from '../../src/rounds/round-members';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

it("reports the groups' scores and how they were combined", async () => {
  const fleet = new NodeFleet({
    preset: 'unsigned-layout',
    routers: 2,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
    cluster: { max_groups: 3 },
  });
  const coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  const nodes = [
    await TestNode.start(fleet.environment('router-0', coordinator.port)),
    await TestNode.start(fleet.environment('router-1', coordinator.port)),
  ];
  try {
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    // At least two of the three groups must be opened. In a third of rounds, both routers land in one group, so retry.
    let key: string;
    do {
      for (const node of nodes)
        await node.client.postObservations([{ model: 'm1', task: 't1', success: true, latency_s: 1 }]);
      key = coordinator.startRound({
        minParticipantsPerGroup: 1,
        maxParticipants: 3,
        groups: 3,
        combination: 'median',
      });
      await coordinator.finishRound(key, nodes);
    } while (coordinator.round(key).phase === 'aborted');
    const audited = auditTranscript(fleet.authority.publicKey, coordinator.local.transcript(key));
    if (audited.kind !== 'opened') throw new Error('not opened');
    await eventually('the signal', async () => (await nodes[1].client.signal()) !== undefined);
    const published = await nodes[1].client.signal();
    expect(published?.robust).toEqual(publishedResult(audited).robust);
    expect(published?.robust).toMatchObject({
      combination: 'median',
      discarded_groups: [],
      scores: [{ size: 1 }, { size: 1 }],
    });
    // Two requests are too few to publish a pair, so the result itself lists no participants.
    expect(findRouters(audited)).toEqual(['router-0', 'router-1']);
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
    await coordinator.close();
    fleet.remove();
  }
});
