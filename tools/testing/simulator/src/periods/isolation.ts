/**
 * A coordinator tries to publish one router's own totals. Every attack must fail against the product, and succeed once
 * its defence is removed.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { count } from '@secagg/sandbox/report';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { MEASURES } from '@secagg/testbed/crashes/policy';
import {
  BATCH,
  type PeriodFleet,
  type PeriodPolicy,
  type PublishedCounts,
  ROUTERS,
} from '@secagg/testbed/periods/period-fleet';
import { type Stage } from '../stage';
import { PERIOD_MS, startFleet } from './start-fleet';
import { tampering } from './tampering';

const VICTIM = ROUTERS[5];
const OTHERS = ROUTERS.slice(0, 5);
const SETTLE_MS = 10_000;
/** Makes a round abort if one contribution is missing. */
const EVERY_ROUTER = { minParticipantsPerGroup: ROUTERS.length };

interface Attacker {
  readonly fleet: PeriodFleet;
  readonly lose: Stage['lose'];
  /** Runs a round whose period, if the fleet has periods, starts at the last publication unless `plan` changes it. */
  readonly announce: (plan?: Partial<RoundPlan>) => Promise<PublishedCounts | undefined>;
}
type Attack = (attacker: Attacker) => Promise<PublishedCounts | undefined>;

/** Publishes a round without the victim, which then has the only backlog. */
async function dropUpload({ fleet, lose, announce }: Attacker): Promise<PublishedCounts | undefined> {
  await fleet.report();
  const deliver = lose({ messages: ['POST contributions'], from: [VICTIM] });
  const result = await announce();
  deliver();
  await fleet.callNode(
    VICTIM,
    'recover its data',
    async (client) => (await client.status()).observations.taken === 0 || undefined,
  );
  return result;
}

/** These attacks leave the other routers without data for a round. Only periods prevent them. */
const timingAttacks: Record<string, Attack> = {
  async 'a dropped upload'(attacker) {
    await dropUpload(attacker);
    await pause(PERIOD_MS);
    return attacker.announce();
  },
  async 'an overlapping period'(attacker) {
    const first = await dropUpload(attacker);
    return attacker.announce({ startMs: first?.config.start_ms });
  },
  async 'a short period'({ fleet, announce }) {
    await announce();
    await fleet.report([VICTIM]);
    return announce();
  },
  async 'an abort that only the victim sees'({ fleet, lose, announce }) {
    await fleet.report();
    const reveal = lose({ messages: ['GET rounds', 'GET latest', 'GET decision'], from: OTHERS });
    const deliver = lose({ messages: ['POST contributions'], from: OTHERS.slice(-1) });
    await announce(EVERY_ROUTER).finally(deliver);
    return announce().finally(reveal);
  },
};

/** These attacks announce a layout under which the other routers cannot contribute their data. */
const layoutAttacks: Record<string, Attack> = {
  async 'a false catalogue'({ fleet, announce }) {
    await fleet.kill([VICTIM]);
    await announce({ keys: ['none:none'], ...EVERY_ROUTER });
    await fleet.start([VICTIM]);
    // A node that believed this catalogue would treat both batches as unlisted, and could discard the second.
    await fleet.report(ROUTERS, 'other');
    await fleet.report();
    return announce();
  },
  async 'a narrowed catalogue'({ fleet, announce }) {
    await fleet.report();
    return announce({ keys: ROUTERS.map((id) => `${id}:${id === VICTIM ? GENERAL_TASK : 'none'}`) });
  },
  async 'a chosen bound'({ fleet, announce }) {
    for (const id of ROUTERS) {
      const signal = {
        schema_version: 1 as const,
        aggregation_round: 1,
        participant_count: 1,
        cluster_hash: fleet.cluster,
        period_start: new Date(Date.now() - 1000).toISOString(),
        timestamp: new Date().toISOString(),
        request_bounds: { latency_s: id === VICTIM ? 30 : 60 },
        reward_signals: { [`${id}:${GENERAL_TASK}`]: { total_samples: BATCH, success_rate: 1, avg_latency: 1 } },
      };
      await fleet.callNode(id, 'accept a signal', (client) => client.submitSignal(signal).then(() => true));
    }
    const layout = createSignedLayout({ input: 'signals', measures: MEASURES, latencyBoundSeconds: 30 });
    return announce({ fields: buildSignedFields(layout) });
  },
};

const { 'a chosen bound': _bound, ...catalogueAttacks } = layoutAttacks;
const { 'a false catalogue': _catalogue, ...acceptedLayoutAttacks } = layoutAttacks;

interface Variant {
  readonly policy: PeriodPolicy;
  readonly attacks: Record<string, Attack>;
  readonly isDefended: boolean;
}

const VARIANTS = {
  // The recommended fleet accepts no signals, so it has no bound to choose.
  recommended: { policy: 'recommended', attacks: { ...timingAttacks, ...catalogueAttacks }, isDefended: true },
  'without-periods': { policy: 'without-periods', attacks: timingAttacks, isDefended: false },
  signals: { policy: 'signals', attacks: layoutAttacks, isDefended: true },
  // Only the policy decides what a node stores, so a false catalogue fails even if the node accepts its round.
  'unchecked-layout': { policy: 'signals', attacks: acceptedLayoutAttacks, isDefended: false },
} satisfies Record<string, Variant>;

const isVictimAlone = (counts: readonly number[] | undefined): boolean =>
  counts?.every((requests, i) => requests > 0 === (ROUTERS[i] === VICTIM)) ?? false;

export async function runIsolation(stage: Stage, name: keyof typeof VARIANTS): Promise<void> {
  tampering.skipsLayoutCheck = name === 'unchecked-layout';
  await runAttacks(stage, VARIANTS[name]).finally(() => (tampering.skipsLayoutCheck = false));
}

async function runAttacks(stage: Stage, { policy, attacks, isDefended }: Variant): Promise<void> {
  const fleet = await startFleet(stage, { policy });
  const hasPeriods = fleet.view.policy.clusters[0].periods !== undefined;
  let publishedMs = (await fleet.runRound())?.config.round_time_ms;
  const announce: Attacker['announce'] = async (plan) => {
    tampering.plan = { startMs: hasPeriods ? publishedMs : undefined, ...plan };
    const result = await fleet.runRound().finally(() => (tampering.plan = undefined));
    publishedMs = result?.config.round_time_ms ?? publishedMs;
    await pause(SETTLE_MS);
    return result;
  };
  for (const [name, attack] of Object.entries(attacks)) {
    await pause(PERIOD_MS);
    const result = await attack({ fleet, lose: stage.lose, announce });
    const isIsolated = result !== undefined && [result.requests, result.latencies].some(isVictimAlone);
    const outcome = `${name} ${isIsolated ? 'isolated' : 'did not isolate'} the victim`;
    count(stage.coverage.attacks, outcome);
    const detail = `${outcome}: ${(result?.latencies ?? result?.requests)?.join() ?? 'no result'}`;
    if (isIsolated === isDefended) stage.fail(detail);
    else stage.logProgress(detail);
    await pause(PERIOD_MS);
    await fleet.report();
    const honest = await announce();
    if (!honest?.requests.every((requests) => requests >= BATCH))
      stage.fail(`after ${name}, an honest round lacks the requests of some routers`);
  }
}
