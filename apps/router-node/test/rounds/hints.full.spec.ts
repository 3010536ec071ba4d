/**
 * Tests that a node treats unsigned responses as hints. It polls again and reaches the same state as it would with an
 * honest coordinator.
 */
import { type IncomingMessage, type ServerResponse } from 'node:http';
import { computeFleetEtag } from '@secagg/coordinator-api/coordinator/fleet-etag';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type RewardObservation, type RoundConfig } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { memberViewsMessage, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage, roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[] = [];
let node: TestNode;

const row: RewardObservation = { model: 'm1', task: 't1', success: true, latency_s: 1 };
const plan = { minParticipantsPerGroup: 1, maxParticipants: 2 };

/** A forged response from the coordinator or from an attacker on the path to router-1. Each is used once. */
type Forgery = (url: URL, response: ServerResponse) => boolean;
let forgeries: Forgery[] = [];

beforeEach(async () => {
  fleet = new NodeFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
  });
  coordinator = new CoordinatorDouble(fleet);
  forgeries = [];
  coordinator.intercept = (request: IncomingMessage, response) => {
    const url = new URL(request.url ?? '', 'http://localhost');
    const at = forgeries.findIndex((forge) => forge(url, response));
    if (at >= 0) forgeries.splice(at, 1);
    return at >= 0;
  };
  await coordinator.listen();
  const settings = { SECAGG_POLL_WAIT_MS: '500' };
  nodes = await Promise.all(
    ['router-0', 'router-1'].map((id) => TestNode.start(fleet.environment(id, coordinator.port, settings))),
  );
  node = nodes[1];
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});

afterEach(async () => {
  await Promise.all(nodes.map((each) => each.stop()));
  await coordinator.close();
  fleet.remove();
});

const settled = (round: number) =>
  eventually('settlement', async () =>
    (await node.client.status()).participations.some((entry) => entry.round === round && entry.state === 'included'),
  );
const isOpenPoll = (url: URL) => url.pathname.endsWith('/rounds/open') && url.searchParams.get('router') === 'router-1';
const problem = (response: ServerResponse, status: number, code: string) => {
  response.writeHead(status, { 'content-type': 'application/problem+json' });
  response.end(JSON.stringify({ type: `urn:secagg:problem:${code}`, title: code, status, detail: code, code }));
};

/** Fails one poll, so that router-1 checks for missed rounds. */
const failPoll = () =>
  forgeries.push((url, response) => {
    if (!isOpenPoll(url)) return false;
    problem(response, 500, 'internal');
    return true;
  });

const publishRound = (): Promise<string> => coordinator.publishRound(nodes, plan);

/** Builds an announcement based on an earlier round. */
function announcement(key: string, change: Partial<RoundConfig>, signature?: Bytes): Bytes {
  const { verified: round } = coordinator.round(key);
  const now = Date.now();
  const times = { round_time_ms: now, send_from_ms: now, deadline_ms: now + HELD_ROUND_MS };
  const config: RoundConfig = { ...round.config, ...times, ...change };
  const signed = signDocument(roundConfigMessage, config.fleet, config, fleet.coordinator.secretKey);
  return openRoundMessage.encode({
    announcement: { ...signed, ...(signature ? { signature } : {}) },
    epoch_certificate: round.epoch.certificate,
  });
}

async function offered(bytes: Bytes): Promise<void> {
  forgeries.push((url, response) => {
    if (!isOpenPoll(url)) return false;
    response.writeHead(200).end(bytes);
    return true;
  });
  const before = node.log.filter(({ msg }) => msg === 'round rejected').length;
  await eventually(
    'the rejection',
    () => node.log.filter(({ msg }) => msg === 'round rejected').length > before && forgeries.length === 0,
  );
}

it('keeps joining rounds after unsigned and rejected announcements', async () => {
  const first = await publishRound();
  for (const round of [Number.MAX_SAFE_INTEGER, 1000])
    await offered(announcement(first, { round: round as never }, new Uint8Array(64)));
  await publishRound();
  expect((await node.client.status()).last_refusal).toBeNull();
  await offered(announcement(first, { round: Number.MAX_SAFE_INTEGER as never }));
  await offered(announcement(first, { round: 1000 as never, groups: 2 }));
  await publishRound();
});

it('downloads the fleet documents only after they change', async () => {
  const statuses: number[] = [];
  coordinator.intercept = ({ url, headers }, response) => {
    if (url !== '/v1/fleet') return false;
    const isUnchanged = headers['if-none-match'] === computeFleetEtag(fleet.documents);
    statuses.push(isUnchanged ? 304 : 200);
    if (isUnchanged) response.writeHead(304).end();
    return isUnchanged;
  };
  await eventually('a conditional poll', () => statuses.includes(304));
  fleet.sign();
  statuses.length = 0;
  await eventually('a poll for the new documents', () => statuses.includes(304));
  expect(statuses[0]).toBe(200);
});

it('joins a rejected round once the cause is resolved', async () => {
  let isHidden = true;
  const documents = fleet.documents;
  const newer = fleet.sign();
  fleet.documents = documents;
  const serve = coordinator.intercept;
  coordinator.intercept = (request, response) => {
    if (!isHidden || !request.url?.endsWith('/v1/fleet')) return serve(request, response);
    response.writeHead(503).end();
    return true;
  };
  coordinator.local.commit({ events: [{ type: 'fleet-updated', documents: newer }], reply: undefined });
  const key = coordinator.startRound({ ...plan, minParticipantsPerGroup: 2 });
  await eventually('the rejection', async () => (await node.client.status()).last_refusal !== null);
  fleet.documents = newer;
  isHidden = false;
  await coordinator.finishRound(key, nodes);
  expect(coordinator.round(key).phase).toBe('published');
});

it('settles rounds that are falsely reported as finished or unknown', async () => {
  for (const [index, claimed] of (['undecided', 'published', 'aborted', 'no_round', 'not_found'] as const).entries()) {
    const round = index + 1;
    await node.client.postObservations([row]);
    // Forge enough responses for both routers, because this request does not identify its sender.
    for (let i = 0; i < 6; i++)
      forgeries.push((url, response) => {
        if (!url.pathname.endsWith(`/rounds/${round}`)) return false;
        if (claimed === 'no_round' || claimed === 'not_found') problem(response, 404, claimed);
        else {
          const status = { cluster: fleet.cluster, round: round as never, phase: claimed, contributions: 2 };
          response.writeHead(200).end(roundStatusMessage.encode(status));
        }
        return true;
      });
    const key = coordinator.startRound({ ...plan, maxParticipants: 3 });
    await coordinator.releaseSlots(key, nodes);
    await eventually(`the last \`${claimed}\``, () => forgeries.length === 0);
    await coordinator.closeRound(key, 2);
    await settled(round);
    expect((await node.client.status()).observations).toEqual({ waiting: 0, taken: 0 });
    expect((await node.client.signal())?.signal.aggregation_round).toBe(round);
  }
});

it('resends a contribution after a forged rejection', async () => {
  await node.client.postObservations([row]);
  forgeries.push((url, response) => {
    if (!url.pathname.endsWith('/contributions')) return false;
    problem(response, 409, 'stale_round');
    return true;
  });
  // The node retries after a quarter of the remaining time.
  await coordinator.releaseSlots(coordinator.startRound(plan), nodes, 15_000);
  await settled(1);
});

it('does not report on a list that was truncated in transit', async () => {
  forgeries.push((url, response) => {
    if (!url.pathname.endsWith('/views')) return false;
    const { views, ...shown } = memberViewsMessage.decode(coordinator.local.views(`${fleet.cluster}/1`, 0 as never));
    response.writeHead(200).end(memberViewsMessage.encode({ ...shown, views: views.slice(1) }));
    return true;
  });
  const key = await publishRound();
  expect(forgeries).toEqual([]);
  expect(coordinator.round(key).headers).toHaveLength(2);
  await settled(1);
});

it('finds the result despite a forged latest round', async () => {
  await node.stop();
  await coordinator.publishRound([nodes[0]], plan);
  for (let i = 0; i < 2; i++)
    forgeries.push((url, response) => {
      if (!url.pathname.endsWith('/rounds/latest')) return false;
      response.writeHead(200).end(JSON.stringify({ round: Number.MAX_SAFE_INTEGER, phase: 'published' }));
      return true;
    });
  const again = await TestNode.start(fleet.environment('router-1', coordinator.port, { SECAGG_POLL_WAIT_MS: '500' }));
  nodes.push(again);
  // The node polls the latest round again after every loss of contact.
  await eventually('the forged answer', () => forgeries.length < 2);
  failPoll();
  await eventually('the second one', () => forgeries.length === 0);
  failPoll();
  await eventually('the result', async () => (await again.client.signal())?.signal.aggregation_round === 1);
});

it('resends reports, votes and answers that were acknowledged but lost', async () => {
  for (const part of ['reports', 'votes', 'answers'])
    forgeries.push((url, response) => {
      if (!url.pathname.endsWith(`/${part}`)) return false;
      response.writeHead(204).end();
      return true;
    });
  await publishRound();
  expect(forgeries).toEqual([]);
});

describe('when the coordinator seems to have forgotten a round', () => {
  /** The round numbers of the announcements that the nodes have sent back. */
  let shown: number[] = [];
  let latestPolls = 0;
  let answer: (response: ServerResponse) => void;

  /** Makes the coordinator respond as if it had been rolled back to before its first round. */
  function forget(): void {
    [shown, latestPolls] = [[], 0];
    const { intercept } = coordinator;
    coordinator.intercept = (request, response) => {
      const url = new URL(request.url ?? '', 'http://localhost');
      if (url.pathname === '/v1/announcements') {
        const chunks: Buffer[] = [];
        request.on('data', (chunk: Buffer) => chunks.push(chunk));
        request.on('end', () => {
          const { body } = signedMessage.decode(Buffer.concat(chunks));
          shown.push(roundConfigMessage.decode(body).round);
          answer(response);
        });
        return true;
      }
      if (url.pathname.endsWith('/rounds/latest')) {
        latestPolls += 1;
        problem(response, 404, 'no_round');
        return true;
      }
      return intercept(request, response);
    };
  }
  const triggerPoll = async () => {
    const before = latestPolls;
    failPoll();
    await eventually('a poll for the latest round', () => latestPolls > before);
  };

  it('sends back acknowledged announcements but not merely prepared ones', async () => {
    answer = (response) => response.writeHead(204).end();
    await publishRound();
    await settled(1);
    forget();
    const key = coordinator.startRound(plan);
    await eventually('its preparation', async () =>
      (await node.client.status()).participations.some(({ round }) => round === 2),
    );
    for (let i = 0; i < 3; i++) await triggerPoll();
    expect(coordinator.round(key).accepted.size).toBe(0);
    await eventually('the first reminder', () => shown.length > 0);
    expect(new Set(shown)).toEqual(new Set([1]));
    await coordinator.finishRound(key, nodes);
    await eventually('the reminder of the next round', async () => {
      await triggerPoll();
      return node.log.filter(({ msg }) => msg.includes('seems to have forgotten')).length === 2;
    });
    expect(shown).toContain(2);
  });

  it('continues without a warning if the reminder fails', async () => {
    await publishRound();
    await settled(1);
    forget();
    for (const [code, status] of [
      ['bad_signature', 422],
      ['not_found', 404],
      ['unavailable', 503],
    ] as const) {
      answer = (response) => problem(response, status, code);
      shown = [];
      await eventually(`a reminder that fails with \`${code}\``, async () => {
        await triggerPoll();
        return shown.length > 0;
      });
      await publishRound();
    }
    expect(node.log.filter(({ msg }) => msg.includes('seems to have forgotten'))).toEqual([]);
  });
});

describe('when the report of the latest round arrives after the node has contributed to a later round', () => {
  it('does not suspect that the coordinator has forgotten that round', async () => {
    let held: ServerResponse | undefined;
    let laterPolls = 0;
    const { intercept } = coordinator;
    coordinator.intercept = (request, response) => {
      if (request.url === '/v1/announcements') {
        response.writeHead(204).end();
        return true;
      }
      if (!request.url?.endsWith('/rounds/latest')) return intercept(request, response);
      if (held) laterPolls += 1;
      held ??= response;
      return held === response;
    };
    failPoll();
    await eventually('a poll for the latest round', () => held !== undefined);
    await publishRound();
    await settled(1);
    laterPolls = 0;
    problem(held as ServerResponse, 404, 'no_round');
    // The node sends its next request only after it has handled the delayed response.
    await eventually('the next poll for the latest round', () => {
      if (forgeries.length === 0) failPoll();
      return laterPolls > 0;
    });
    expect(node.log.filter(({ msg }) => msg.includes('seems to have forgotten'))).toEqual([]);
  });
});
