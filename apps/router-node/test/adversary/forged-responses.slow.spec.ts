/**
 * Tests an attacker on the network path who forges unsigned responses or replays old documents and round numbers. Real
 * nodes treat such responses as hints, so each round ends as it would have without the attack.
 */
import './support/without-checks';
import { type ServerResponse } from 'node:http';
import { type MemberViews, type RoundConfig } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  memberViewsMessage,
  quarantineMessage,
  roundConfigMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { openRoundMessage, roundStatusMessage, workMessage } from '@secagg/schema/internal/messages/work';
import { deriveRound, type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { pollUntil, eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { type Attack, expectLayers, quietly } from './support/attack';
import {
  ACCOMPLICE,
  readBody,
  HONEST,
  requireSent,
  RejectedError,
  AttackHarness,
  VICTIM,
} from './support/attack-harness';

const QUARANTINE = 3;
/** The serial number of the last router's certificate. The rounds reach their minimum without it. */
const UNRELATED_SERIAL = 9;

let harness: AttackHarness;
beforeAll(async () => {
  harness = await AttackHarness.create({
    hasLocalVictim: true,
    routers: 8,
    cluster: { quarantine_rounds: QUARANTINE },
  });
});
afterEach(() => {
  harness.answer = () => false;
  harness.isAccompliceDown = false;
});
afterAll(() => harness.stop());

const problem = (response: ServerResponse, status: number, code: string, details: object = {}) => {
  response.writeHead(status, { 'content-type': 'application/problem+json' });
  response.end(JSON.stringify({ ...details, type: `urn:secagg:problem:${code}`, title: code, status, code }));
};
/**
 * Returns whether the condition becomes true. With all checks enabled it should, so the limit allows for a busy
 * machine. With a check disabled it should not, so the test always waits for the whole limit.
 */
const happens = (condition: () => boolean | Promise<boolean>): Promise<boolean> =>
  pollUntil(condition, harness.hasAllChecks ? 120_000 : 10_000);
const getPhase = (key: string) => harness.coordinator.round(key).phase;

const getState = async (round: number): Promise<string | undefined> =>
  (await harness.node(VICTIM).client.status()).participations.find((entry) => entry.round === round)?.state;

/** Returns true if an unsigned announcement prevents the victim from joining the next round. */
async function silenced(): Promise<boolean> {
  const first = harness.announce();
  await eventually('a contribution', () => accepted(first, VICTIM));

  const config: RoundConfig = { ...first.config, ...harness.createTimes(), round: Number.MAX_SAFE_INTEGER as never };
  const { body } = signDocument(roundConfigMessage, config.fleet, config, harness.fleet.coordinator.secretKey);
  let isForged = false;
  harness.answer = (url, _request, response) => {
    if (isForged || !url.pathname.endsWith('/rounds/open') || url.searchParams.get('router') !== VICTIM) return false;
    isForged = true;
    const announcement = { body, signature: new Uint8Array(64) };
    response.writeHead(200).end(openRoundMessage.encode({ announcement, epoch_certificate: first.epoch.certificate }));
    return true;
  };
  await eventually('the forged announcement', () => isForged);
  const next = harness.announce();
  const joined = await happens(() => accepted(next, VICTIM));
  if (!joined) await harness.restart(VICTIM);
  return !joined;
}

const accepted = ({ config }: VerifiedRound, router: string): boolean =>
  harness.coordinator.round(`${config.cluster}/${config.round}`).accepted.has(router as never);

/** Builds an attack that succeeds if a forged final status prevents the victim from settling a published round. */
const endedBy =
  (forge: (response: ServerResponse, round: RoundConfig) => void): Attack['run'] =>
  () =>
    harness.honestly(async () => {
      const { key, config } = harness.announceWith(harness.minimum - 1);
      let isForging = true;
      harness.answer = (url, _request, response) => {
        if (!isForging || url.pathname !== `/v1/clusters/${config.cluster}/rounds/${config.round}`) return false;
        forge(response, config);
        return true;
      };
      const from = harness.node(VICTIM).log.length;
      await eventually('the forged end', () =>
        harness
          .node(VICTIM)
          .log.slice(from)
          .some(({ msg, round }) => round === config.round && String(msg).includes('reports no outcome for the round')),
      );
      isForging = false;
      await eventually('publication', () => getPhase(key) === 'published', 60_000);
      const isSettled = await happens(async () => (await getState(config.round)) === 'included');
      if (!isSettled) await harness.restart(VICTIM);
      return !isSettled;
    });

/** Builds an attack that succeeds if one forged rejection keeps the victim's contribution out of a round. */
const isExcludedBy =
  (forge: (response: ServerResponse, round: VerifiedRound) => void): Attack['run'] =>
  async () => {
    const round = harness.announce({ durationMs: HELD_ROUND_MS });
    const before = harness.node(VICTIM).log.length;
    let isForged = false;
    harness.answer = (url, request, response) => {
      if (isForged || !url.pathname.endsWith(`/rounds/${round.config.round}/contributions`)) return false;
      isForged = true;
      // The victim retries after a quarter of the remaining time.
      harness.coordinator.clock.advanceTo(round.config.deadline_ms - 16_000);
      void readBody(request).then(() => forge(response, round));
      return true;
    };
    await eventually('the rejection', () =>
      harness
        .node(VICTIM)
        .log.slice(before)
        .some(({ msg }) => msg === 'contribution rejected'),
    );
    return !(await happens(() => accepted(round, VICTIM)));
  };

/** Returns true if the victim skips the next round after a quarantine notice that the coordinator did not sign. */
async function setAside(): Promise<boolean> {
  const { fleet } = harness;
  const accused = await isExcludedBy((response, { config, configHash }) => {
    const notice = {
      v: 1 as const,
      fleet: config.fleet,
      cluster: config.cluster,
      round: config.round,
      config_hash: configHash,
      router: VICTIM as never,
      coordinator: config.coordinator,
      until_round: (config.round + QUARANTINE) as never,
    };
    const signed = signDocument(quarantineMessage, config.fleet, notice, harness.identity(ACCOMPLICE).secretKey);
    problem(response, 403, 'quarantined', {
      untilRound: notice.until_round,
      notice: Buffer.from(signedMessage.encode(signed)).toString('base64'),
    });
  })(harness);
  if (!accused) return false;
  const from = harness.node(VICTIM).log.length;
  const next = harness.announce();
  const said = () =>
    harness
      .node(VICTIM)
      .log.slice(from)
      .find(({ msg, round }) => msg === 'round rejected' && round === next.config.round);
  await eventually('the next round', () => accepted(next, VICTIM) || said() !== undefined);
  return said()?.code === 'quarantined' && fleet.cluster === next.config.cluster;
}

const forRouters: Record<string, Attack> = {
  'an unsigned announcement with the highest round number': {
    layers: [quietly('hint.retried')],
    run: silenced,
  },
  'a false "undecided" status': {
    layers: [quietly('hint.retried')],
    run: endedBy((response, { cluster, round }) => {
      response.writeHead(200).end(roundStatusMessage.encode({ cluster, round, phase: 'undecided', contributions: 5 }));
    }),
  },
  'a false "unknown round" error': {
    layers: [quietly('hint.retried')],
    run: endedBy((response) => problem(response, 404, 'no_round')),
  },
  'a false "too late" rejection': {
    layers: [quietly('hint.retried')],
    run: isExcludedBy((response) => problem(response, 409, 'stale_round')),
  },
  'a false "no such round" rejection': {
    layers: [quietly('hint.retried')],
    run: isExcludedBy((response) => problem(response, 404, 'no_round')),
  },
  "a quarantine without the coordinator's signature": {
    layers: [quietly('standing.notice')],
    run: setAside,
  },
};

it.each(Object.entries(forRouters))('protects a router from %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

const isIdle = (member: string): boolean =>
  workMessage.decode(harness.coordinator.local.work(member as never, Date.now(), true)).items.length === 0;

/** Returns true if a round with honest members fails after each member receives one forged response. */
const isDisruptedBy = (
  part: string,
  forge: (url: URL, response: ServerResponse, key: string) => void,
): Promise<boolean> =>
  harness.honestly(async () => {
    // A member repeats all of its work when any item changes, so an earlier round could make it resend its report.
    await eventually('the end of the earlier work', () => HONEST.every(isIdle));
    const { key } = harness.announceWith(harness.minimum);
    let left = HONEST.length;
    const done = new Set<string>();
    harness.answer = (url, request, response) => {
      if (url.pathname !== `/v1/clusters/${key.replace('/', '/rounds/')}/${part}`) return false;
      const member = url.searchParams.get('member') ?? String(left--);
      if (part === 'views' ? done.has(member) : left < 0) return false;
      done.add(member);
      request.resume();
      forge(url, response, key);
      return true;
    };
    await eventually('the forged responses', () => done.size === HONEST.length);
    const isSpoiled = !(await happens(() => getPhase(key) === 'published'));
    if (isSpoiled) for (const id of HONEST) await harness.restart(id);
    return isSpoiled;
  });

const withoutTheFirst = (url: URL, key: string): MemberViews => {
  const { local } = harness.coordinator;
  const shown = memberViewsMessage.decode(local.views(key, Number(url.searchParams.get('member')) as never));
  return { ...shown, views: shown.views.slice(1) };
};

const forMembers: Record<string, Attack> = {
  'a false acknowledgement of its report': {
    layers: [quietly('hint.retried')],
    run: () => isDisruptedBy('reports', (_url, response) => response.writeHead(204).end()),
  },
  'a false rejection of its report': {
    layers: [quietly('hint.retried')],
    run: () => isDisruptedBy('reports', (_url, response) => problem(response, 404, 'no_round')),
  },
  'a truncated list of contributions': {
    layers: [quietly('headers.closing')],
    run: () =>
      isDisruptedBy('views', (url, response, key) =>
        response.writeHead(200).end(memberViewsMessage.encode(withoutTheFirst(url, key))),
      ),
  },
  'an abort for the highest round number': {
    layers: ['round.once'],
    run: async () => {
      const { config, epoch } = harness.announce();
      const huge: RoundConfig = { ...config, round: Number.MAX_SAFE_INTEGER as never };
      const announcement = signDocument(roundConfigMessage, config.fleet, huge, harness.fleet.coordinator.secretKey);
      const { cluster, round } = huge;
      const request = harness.abortRequest(deriveRound(harness.fleet.view, epoch, announcement));
      const said = await harness.ask(HONEST[0], { kind: 'abort', cluster, round, announcement, request });
      return requireSent(said).length > 0;
    },
  },
};

it.each(Object.entries(forMembers))('protects a member from %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

/**
 * One member is down and one is slow, and the other two have voted `ready` when the voting period expires. Returns true
 * if neither decision can reach a quorum.
 */
async function split(): Promise<boolean> {
  harness.isAccompliceDown = true;
  const { context } = harness.coordinator.local;
  const { timings } = context;
  try {
    return await harness.honestly(async () => {
      const { key } = harness.announceWith(harness.minimum);
      const round = harness.coordinator.round(key);
      const [, , slow] = HONEST;
      const isReady = () => round.votes.size === 2;
      let isSlow = true;
      harness.answer = (url, _request, response) => {
        if (!isSlow || url.pathname !== '/v1/committee/work' || url.searchParams.get('member') !== slow) return false;
        // The slow member reports with the others, and then receives no work until the period has expired.
        const work = round.phase === 'checking' ? harness.coordinator.local.work(slow as never, Date.now()) : undefined;
        setTimeout(() => (work ? response.writeHead(200).end(work) : response.writeHead(204).end()), 50);
        return true;
      };
      await eventually('two votes', isReady, 60_000);
      Object.assign(context, { timings: { ...timings, proposalTimeoutMs: 1 } });
      // Tick at a time when both shortened timeouts have elapsed.
      harness.coordinator.local.tick(Date.now() + 2);
      isSlow = false;
      await eventually('the third vote', () => round.votes.size === 3, 60_000);
      const kinds = [...round.votes.values()].map(({ vote }) => voteBodyMessage.decode(vote.body).kind);
      return kinds.filter((kind) => kind === 'ready').length < 3;
    });
  } finally {
    Object.assign(context, { timings });
  }
}

it('prevents a split vote', async () => {
  await expectLayers(harness, { layers: [quietly('vote.undivided')], run: split });
});

/**
 * Publishes a round while the victim is offline, and then replaces the round's roster. Returns true if the victim
 * accepts the round as its latest result.
 */
async function withdrawn(): Promise<boolean> {
  const { fleet, coordinator } = harness;
  const { local } = coordinator;
  await harness.node(VICTIM).stop('SIGKILL');
  if (fleet.view.roster.version > local.state.view.roster.version) await harness.adoptDocuments();
  const round = await harness.honestly(async () => {
    const { key, config } = harness.announceWith(harness.minimum);
    await eventually('publication', () => getPhase(key) === 'published', 60_000);
    return config.round;
  });
  fleet.sign([UNRELATED_SERIAL]);
  await harness.start(VICTIM);
  const node = harness.node(VICTIM);
  const findRejection = () =>
    node.log.find((line) => line.msg === 'the outcome of the round could not be verified' && line.round === round);
  const isTaken = async () => (await node.client.signal())?.signal.aggregation_round === round;
  await eventually(
    'the result or its rejection',
    async () => findRejection() !== undefined || (await isTaken()),
    60_000,
  );
  const line = findRejection();
  if (line) throw new RejectedError(line);
  return true;
}

it('rejects the result of a round under a withdrawn roster', async () => {
  await expectLayers(harness, { layers: ['fleet.newest'], run: withdrawn });
});
