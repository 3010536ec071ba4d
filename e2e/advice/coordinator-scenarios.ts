/** The coordinator's advice over the life of a recommended fleet. */
import { mkdirSync, readFileSync } from 'node:fs';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type OpenRound } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { freePort } from '@secagg/test-support/ports';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { type HeldRound, waitUntilPrepared } from '@secagg/testbed/held-round';
import { Fleet } from '../support/fleet';
import { type AdviceCase, listDue, type Scenario } from './advice-case';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** Nodes poll often, because they count as absent after the clock has skipped two minutes. */
export const SHORT_POLLS = { SECAGG_POLL_WAIT_MS: '2000' };

/** Applies changes to the plan of the running coordinator. */
export async function changePlan(fleet: Fleet, plan: object): Promise<void> {
  fleet.configure(plan);
  await (fleet.coordinator?.handle as unknown as { reload(): Promise<void> }).reload();
}

async function observeAll(fleet: Fleet, count: number): Promise<void> {
  for (const id of fleet.nodes.keys()) await fleet.observe(id, count);
}

const finishOpenRound = async (fleet: Fleet): Promise<number> => fleet.finishRound(await fleet.waitForRound());

/** The port of the node whose owner runs commands. */
let port = '';

const JOINING: readonly AdviceCase[] = [
  { reason: 'no_routers', commands: ['routers invite'], fillIn: () => ({ NAME: 'router-5' }), isFix: false },
  {
    reason: 'no_routers',
    commands: ['join'],
    owner: 'router-0',
    cause: async (fleet) => {
      port = String(await freePort());
      mkdirSync(fleet.at('router-0'));
    },
    fillIn: ({ url, directory }) => ({ URL: url, '@FILE': `@${directory.at('invitations', 'router-0.txt')}` }),
    addOptions: (fleet) => ['--port', port, '--dir', fleet.at('router-0')],
    keepsRunning: true,
    finish: (fleet) =>
      eventually('the admission', async () =>
        ((await fleet.operate('fleet maintain --once')).events as string[]).includes('approved router-0'),
      ),
    isFix: true,
  },
  {
    reason: 'approval',
    commands: ['routers list'],
    cause: async (fleet) => {
      for (const id of fleet.ids.slice(1)) await fleet.operate((await fleet.invite(id)).join(' '));
    },
    finish: async (fleet) => {
      await fleet.operate('routers approve --all');
      await fleet.startNode('router-0', { ...SHORT_POLLS, SECAGG_PORT: port });
      await fleet.startNodes(SHORT_POLLS);
    },
    isFix: true,
  },
];

/** Admits a router, and returns a round with a function that sends a contribution with that router's key. */
async function startRoundWithForger(fleet: Fleet, id: string) {
  await fleet.operate(`fleet issue ${id} --roles router`);
  await fleet.operate('fleet roster');
  await fleet.operate('fleet publish');
  const round = await fleet.startRound();
  const { client, cluster, directory } = fleet;
  const secretKey = readFileSync(directory.at('parties', id, 'identity.key'));
  const identity = { id: partyId.parse(id), secretKey };
  const view = verifyFleet(directory.publicKey(), directory.documents());
  const open = (await client.openRound(cluster, { after: 0, router: 'held-round', waitMs: 0 })) as OpenRound;
  const epoch = verifyEpoch(view, open.epoch_certificate, round.config.round_time_ms);
  const verified = verifyAnnouncement(view, epoch, open.announcement);
  const send = (value: number, forgery?: 'invalid-proof'): Promise<unknown> => {
    const vector = new Float64Array(verified.dimension).fill(value);
    const { bytes } = buildContribution(verified, identity, vector, random, Date.now(), forgery);
    return client.contribute(cluster, round.number, bytes);
  };
  return { round, send };
}

/** Sends an invalid proof. The round then aborts. */
async function forgeProof(fleet: Fleet): Promise<void> {
  const { round, send } = await startRoundWithForger(fleet, 'forger');
  await expect(send(1e6, 'invalid-proof')).rejects.toMatchObject({ code: 'bad_proof' });
  await abortRound(fleet, round);
}

/** Sends two contributions with one key. The round then aborts. */
async function contributeTwice(fleet: Fleet): Promise<void> {
  const { round, send } = await startRoundWithForger(fleet, 'twin');
  await send(0);
  await expect(send(0)).rejects.toMatchObject({ code: 'duplicate' });
  await abortRound(fleet, round);
}

/** Closes a round before any node has sent its contribution. */
async function abortRound(fleet: Fleet, round: HeldRound): Promise<void> {
  await waitUntilPrepared(
    fleet.ids.map((id) => fleet.node(id).client),
    round.number,
  );
  await round.close();
  await round.waitForOutcome();
  // A node settles a round only after its slot has passed.
  await fleet.clock.releaseSlots(fleet.ids.length);
  for (const id of fleet.ids) await fleet.waitUntilSettled(id, round.number);
}

const ROUNDS: readonly AdviceCase[] = [
  {
    reason: 'ready_for_round',
    commands: ['round start'],
    cause: (fleet) => fleet.skipTo(Date.now() + HOUR_MS),
    finish: finishOpenRound,
    isFix: true,
  },
  {
    reason: 'all_withheld',
    commands: ['round start'],
    cause: async (fleet) => {
      await changePlan(fleet, { trigger: { kind: 'interval', everyMs: 6 * HOUR_MS } });
      const deferral = (await listDue(fleet)).find(({ detail }) => detail.startsWith('the next round is deferred'));
      expect(deferral).toMatchObject({
        reason: 'all_withheld',
        action: 'check that the gateways report the listed models; then wait for the round',
        command: null,
      });
      await observeAll(fleet, 700);
      await fleet.skipTo(Date.now() + HOUR_MS);
    },
    finish: finishOpenRound,
    isFix: true,
  },
  {
    reason: 'invalid_inputs',
    commands: ['routers revoke'],
    cause: async (fleet) => {
      // The schedule must not retry the rounds that fail from here on.
      const trigger = { kind: 'interval', everyMs: 6 * HOUR_MS, maxSkippedIntervals: 0 };
      await changePlan(fleet, { trigger, adaptiveMinimum: false });
      await forgeProof(fleet);
    },
    isFix: true,
  },
  {
    reason: 'insufficient_participants',
    commands: ['status'],
    owner: 'router-0',

    isFix: false,
  },
  {
    reason: 'result_overdue',
    commands: ['round start'],
    cause: (fleet) => fleet.skipTo(Date.now() + 20 * MINUTE_MS),
    isFix: true,
  },
  {
    reason: 'result_overdue',
    commands: ['round status'],
    cause: async (fleet) => {
      await abortRound(fleet, await fleet.waitForRound());
      await fleet.startRound();
    },
    finish: finishOpenRound,
    isFix: true,
  },
  {
    reason: 'pairs_closed',
    commands: ['fleet policy'],
    cause: async (fleet) => {
      await changePlan(fleet, { trigger: { kind: 'manual' } });
      await observeAll(fleet, 50);
      await fleet.runRound();
      await changePlan(fleet, { trigger: { kind: 'interval', everyMs: HOUR_MS, maxSkippedIntervals: 0 } });
    },
    finish: (fleet) => fleet.operate('fleet publish'),
    isFix: true,
  },
];

const UPKEEP: readonly AdviceCase[] = [
  {
    reason: 'misbehaviour_proven',
    commands: ['evidence list'],
    cause: async (fleet) => {
      await changePlan(fleet, { trigger: { kind: 'manual' } });
      await contributeTwice(fleet);
    },
    finish: (fleet) => fleet.operate('routers revoke twin'),
    isFix: true,
  },
  {
    reason: 'seat_empty',
    commands: ['fleet policy'],
    cause: async (fleet) => {
      await changePlan(fleet, { trigger: { kind: 'manual' } });
      await fleet.stopNode('router-3');
      await fleet.operate('epoch start');
    },
    fillIn: () => ({ NAMES: 'router-0,router-1,router-2,router-4' }),
    finish: async (fleet) => {
      await fleet.operate('fleet publish');
      await eventually('a full committee', async () => (await fleet.client.overview()).epoch?.members.length === 4);
    },
    isFix: true,
  },
  {
    reason: 'roster_too_small',
    commands: ['routers invite'],
    cause: async (fleet) => {
      for (const id of [...fleet.nodes.keys()]) await fleet.stopNode(id);
      await changePlan(fleet, { minParticipantsPerGroup: 6 });
    },
    fillIn: () => ({ NAME: 'router-6' }),
    finish: (fleet) => fleet.enrol(['router-6']),
    isFix: true,
  },
  ...[
    { reason: 'renewals_missing', days: 2.5 },
    { reason: 'freshness_ends', days: 5 },
  ].map(({ reason, days }): AdviceCase => ({
    reason,
    commands: ['fleet maintain'],
    cause: ({ clock }) => clock.advance(days * DAY_MS),
    keepsRunning: true,
    isFix: true,
  })),
  {
    reason: 'freshness_key_ends',
    commands: ['fleet freshness lend'],
    cause: async (fleet) => {
      await fleet.operate('fleet freshness lend --days 1');
      await fleet.operate(`fleet freshness renew ${fleet.url}`);
      fleet.clock.advance(0.8 * DAY_MS);
    },
    finish: (fleet) => fleet.operate(`fleet freshness renew ${fleet.url}`),
    isFix: true,
  },
  ...['ends_soon', 'certificate_ends'].map((reason): AdviceCase => ({
    reason,
    commands: ['fleet renew'],
    cause: ({ clock, directory }) => clock.advanceTo(directory.policy().not_after_ms - 2 * DAY_MS),
    isFix: true,
  })),
];

export const COORDINATOR_SCENARIOS: readonly Scenario[] = [
  {
    name: 'the coordinator of a recommended fleet',
    createFleet: () => new Fleet(),
    start: async (fleet) => {
      const candidates = fleet.ids.slice(0, 4).join();
      await fleet.initialise({ options: `--models m --tasks chat --every-s 3600 --candidates ${candidates}` });
      await fleet.startCoordinator();
    },
    cases: [...JOINING, ...ROUNDS, ...UPKEEP],
  },
  {
    name: 'the coordinator of ten routers',
    createFleet: () => new Fleet(Array.from({ length: 10 }, (_, i) => `router-${i}`)),
    start: async (fleet) => {
      await fleet.initialise({ options: '--models m' });
      await fleet.startCoordinator();
      await fleet.enrol();
    },
    cases: [
      { reason: 'no_epoch', commands: ['doctor'], owner: 'router-0', isFix: false },
      {
        reason: 'small_committee',
        commands: ['fleet policy', 'fleet publish'],
        fillIn: ({ ids }) => ({ NAMES: ids.slice(0, 7).join() }),
        isFix: true,
      },
    ],
  },
];
