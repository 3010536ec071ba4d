/**
 * The test driver that runs inside the simulation, on its clock and network. It reuses the rounds, the expected values
 * and the checks of the crash tests.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { count } from '@secagg/sandbox/report';
import { type PartyId } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { writeCoordinatorConfig, writeNodeConfig } from '@secagg/testbed/crashes/configs';
import { CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { finalChecks } from '@secagg/testbed/crashes/final-checks';
import { FleetChurn } from '@secagg/testbed/crashes/fleet-churn';
import { fetchEpoch, fillCommittee, renewEpoch, renewFleet } from '@secagg/testbed/crashes/operator';
import { drainBacklog, runRound, type RoundKind } from '@secagg/testbed/crashes/run-round';
import {
  acceptsSignals,
  type FleetKind,
  FIRST_SLOTS,
  hasProofs,
  isRecommended,
  SLOTS,
} from '@secagg/testbed/crashes/terms';
import { createEmptyFixture, retryUntil, fetchStatus, subject, type Fixture } from '@secagg/testbed/crashes/fixture';
import { UnsafeDraw } from '@secagg/test-support/random';
import { runDeadNode } from './dead-node';
import { InputAttacks } from './input-attacks';
import { periodScenes } from './periods';
import { tampering } from './periods/tampering';
import { RECOVERIES, runRecoveries } from './recoveries';
import { scenes } from './scenes';
import { SCENE_EVERY } from './seed-plan';
import { type Stage } from './stage';
import { statusScenes } from './status';

/**
 * Time within which every node must settle its earlier rounds after the faults stop. A node retries delivery for one
 * minute past the deadline, regardless of the coordinator's responses, and backs off for at most 30 seconds.
 */
const SETTLE_LIMIT_MS = 180_000;
/** Realistic timeouts. Unlike in the real-time crash test, waiting is free here. */
const COORDINATOR = {
  epochSetupTimeoutMs: 15_000,
  epochLifetimeMs: HOUR_MS,
  // Retention is short so that the deletion code runs.
  finishedRoundRetentionMs: 60_000,
  transcriptRetentionMs: 600_000,
  timings: { reportGraceMs: 2000, answerGraceMs: 3000, proposalTimeoutMs: 30_000, undecidedTimeoutMs: 100_000 },
};
/** Settings for soak tests, in which a day passes in one minute (see platform/short-retention.ts). */
const SOAK_SETTINGS = {
  // A member that crashes during an epoch's grace period retains the secrets until the epoch expires.
  coordinator: { epochLifetimeMs: 900_000, transcriptRetentionMs: 1_200_000, recordRetentionMs: 2_400_000 },
  node: { observationRetentionHours: 960 },
};
const MAX_ROUNDS_ABSENT = 10;
const NODE = { pollWaitMs: 10_000, retryMaxMs: 5000, epochGraceMs: 600_000 };

/** This scene needs its own fleet, so it replaces the whole scenario. */
const DEAD_NODE = 'dead-node';
/** Time within which clients give up on requests that were lost before the faults stopped. */
const CLIENT_TIMEOUT_MS = 35_000;
/** Time within which a client retries a request that timed out or was rejected. */
const QUIET_MS = 6000;
/** The coordinator ignores a node's later mark for a minute, and then learns it from the next poll. */
const MARK_DELAY_MS = 60_000 + 2 * NODE.pollWaitMs;
/** The coordinator learns from a node's next poll that the node has retained a round. */
const RETAINED_DELAY_MS = 1.5 * NODE.pollWaitMs;

export interface ScenarioResult {
  /** Round counts by outcome. */
  readonly rounds: Readonly<Record<string, number>>;
  /** Number of epoch changes while faults were active. */
  readonly epochChanges: number;
}

export async function runScenario(stage: Stage): Promise<ScenarioResult> {
  const { workload, chaos, platform } = stage;
  const scene = selectScene(stage);
  const carries = canCarry(stage, scene);
  tampering.carriesImmediately = carries;
  if (scene === DEAD_NODE) return { rounds: { published: await runDeadNode(stage) }, epochChanges: 0 };
  if (scene === RECOVERIES) return { rounds: await runRecoveries(stage), epochChanges: 0 };
  const periodScene = periodScenes[workload.scene ?? ''];
  if (periodScene) return periodScene(stage).then(() => ({ rounds: {}, epochChanges: 0 }));
  const statusScene = statusScenes[workload.scene ?? ''];
  if (statusScene) return { rounds: await statusScene(stage), epochChanges: 0 };
  const fixture = createFixture(stage, carries);
  const { subjects, problems, rounds, backlog, draw, fleet } = fixture;
  await Promise.all([...subjects.values()].map((service) => service.start()));
  const epochs = new Set([await fetchEpoch(fixture)]);
  const life = new FleetChurn(fixture);
  const attacks = hasProofs(fleet.kind) ? new InputAttacks(fixture, stage.coverage.attacks) : undefined;
  if (attacks) stage.reportFilter = attacks.filterReport;
  const isChanging = () => epochs.size <= workload.changes;
  for (let left = workload.rounds; (left > 0 || isChanging()) && problems.length === 0; left--) {
    if (draw.chance(0.15)) await renewEpoch(fixture);
    if (draw.chance(0.1)) await renewFleet(fixture);
    // Bring absent nodes back regularly, because their pending observations have limited retention.
    const isBack = workload.isLong && left % MAX_ROUNDS_ABSENT === 0;
    const changing = isBack ? life.rejoin() : isChanging() || workload.isLong ? life.change() : undefined;
    await runRandomRound(fixture, attacks);
    await changing;
    const epoch = await fetchEpoch(fixture);
    epochs.add(epoch);
    chaos.roundOver();
    // Measure after the pause, in which the nodes settle the round and delete its observations.
    await pause(workload.pauseMs + (carries ? RETAINED_DELAY_MS : 0));
    stage.measure(epoch, backlog.countObservations());
    if (workload.isLong) forget(fixture);
  }
  chaos.calm();
  await life.rejoin();
  await deliverAddedTasks(fixture);
  // A node that is still waiting for a lost response would miss the next round.
  for (let ms = 0; ms < CLIENT_TIMEOUT_MS && platform.network.isAwaited; ms += 1000) await pause(1000);
  await pause(QUIET_MS);
  await fillCommittee(fixture);
  const absent = draw.chance(0.15) ? draw.pick(fleet.members) : undefined;
  if (absent && problems.length === 0) await withoutMember(fixture, absent);
  await Promise.all([...subjects.values()].map((service) => service.start()));
  if (attacks && problems.length === 0) await checkAttacks(attacks);
  if (scene !== undefined && problems.length === 0) {
    stage.logProgress(`running scene ${scene}`);
    await scenes[scene](fixture, stage);
  }
  await Promise.all(
    fleet.routers.map((router) =>
      retryUntil(`${router} to settle its rounds`, SETTLE_LIMIT_MS, async () => {
        const status = await fetchStatus(fixture, router);
        return status?.observations.taken === 0 || undefined;
      }),
    ),
  );
  await drainBacklog(fixture);
  life.check();
  if (problems.length === 0) await finalChecks(fixture);
  const outcomes: Record<string, number> = {};
  for (const { outcome, config } of rounds.values())
    count(outcomes, config?.carried ? `${outcome} with spans` : outcome);
  return { rounds: outcomes, epochChanges: epochs.size - 1 };
}

/** In a longer run, a span could include two batches of one slot, whose capped count would identify neither. */
const canCarry = ({ kind, workload }: Stage, scene: string | undefined): boolean =>
  isRecommended(kind) && scene === undefined && !workload.isLong && workload.changes === 0 && workload.rounds < SLOTS;

/** Nodes decline a period that began before they received a new task, which would abort a round that must publish. */
async function deliverAddedTasks(fixture: Fixture): Promise<void> {
  if (!isRecommended(fixture.fleet.kind) || fixture.fleet.signedSlots === FIRST_SLOTS) return;
  await renewFleet(fixture);
  await pause(MARK_DELAY_MS);
}

function runRandomRound(fixture: Fixture, attacks: InputAttacks | undefined): Promise<void> {
  const { draw, fleet } = fixture;
  if (!draw.chance(0.7)) return runRound(fixture, draw.pick<RoundKind>(listRoundKinds(fleet.kind)));
  return attacks ? attacks.runRound() : runRound(fixture, 'ordinary');
}

/** Checks the evidence from the rounds with faults, and then attacks one round without faults. */
async function checkAttacks(attacks: InputAttacks): Promise<void> {
  await attacks.checkEvidence();
  await attacks.runRound(true);
  await attacks.checkEvidence();
}

/** Marks rounds that the coordinator may have deleted or will delete soon. They were checked when they finished. */
function forget({ rounds }: Fixture): void {
  const beforeMs = Date.now() - SOAK_SETTINGS.coordinator.transcriptRetentionMs / 2;
  for (const finished of rounds.values())
    if ((finished.config?.deadline_ms ?? 0) < beforeMs) finished.isReleased = true;
}

function selectScene({ seed, workload }: Stage): string | undefined {
  const names = [...Object.keys(scenes), ...(workload.isLong || workload.changes > 0 ? [] : [DEAD_NODE])];
  const sceneNumber = Number(seed) / SCENE_EVERY;
  return workload.scene ?? (Number.isInteger(sceneNumber) ? names[(sceneNumber - 1) % names.length] : undefined);
}

/** Checks that the committee can complete a round, including any unfinished work, while one member is down. */
async function withoutMember(fixture: Fixture, absent: PartyId): Promise<void> {
  const { subjects, rounds, fail } = fixture;
  await subject(fixture, absent).kill();
  await Promise.all([...subjects].flatMap(([name, service]) => (name === absent ? [] : [service.start()])));
  await runRound(fixture, 'drain');
  // An exemption raises the minimum, and only the abort shows the coordinator that the member is down.
  const first = [...rounds.values()].at(-1);
  if (first?.outcome === 'aborted' && first.config?.carried?.rounds.some(({ without }) => without))
    await runRound(fixture, 'drain');
  const [round, finished] = [...rounds].at(-1) ?? [];
  if (finished?.outcome !== 'published')
    fail(`expected round ${round} to be published with one member down, got ${finished?.outcome}`);
}

const listRoundKinds = (kind: FleetKind): readonly RoundKind[] => [
  'abort',
  'transfer',
  'observe',
  acceptsSignals(kind) ? 'signal' : 'ordinary',
];

function createFixture(stage: Stage, carries: boolean): Fixture {
  const { seed, folder, kind, workload, logProgress, fail } = stage;
  const fleet = new CrashFleet(folder, kind, undefined, carries);
  const url = stage.urlOf('coordinator');
  const fixture = createEmptyFixture(fleet, new UnsafeDraw(`${seed}/workload`), url, logProgress, fail);
  stage.witness = fixture.witness;
  const settings = {
    ...COORDINATOR,
    // Waiting for fleet changes to take effect can outlast the normal transcript retention.
    ...(workload.changes > 0 ? { transcriptRetentionMs: HOUR_MS } : {}),
    ...(workload.isLong ? SOAK_SETTINGS.coordinator : {}),
  };
  const nodeSettings = { ...NODE, ...(workload.isLong ? SOAK_SETTINGS.node : {}) };
  const add = (name: string, program: 'coordinator' | 'router-node', configFile: string) =>
    fixture.subjects.set(name, stage.add(name, program, configFile));
  add('coordinator', 'coordinator', writeCoordinatorConfig(fleet, settings));
  for (const id of fleet.routers) add(id, 'router-node', writeNodeConfig(fleet, id, url, nodeSettings));
  return fixture;
}
