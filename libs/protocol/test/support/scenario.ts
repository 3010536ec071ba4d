/** A scenario is an open round of a `LocalFleet`, in which each router sends a distinguishable vector. */
import { type RandomBytes, type RoundConfig, SecaggError, type Transcript } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { type AuditedRound, auditTranscript } from '../../src';
import { roundOf, type RoundState } from '../../src/core/coordinator/state';
import { groupOf } from '../../src/core/round/verified-round';
import { type LocalCoordinator } from '../../src/local/local-coordinator';
import { LocalFleet, type LocalFleetOptions } from '../../src/local/local-fleet';
import { type LocalRouter } from '../../src/local/local-router';
import { announceGroups, type GroupedPlan } from '../stored-rounds/announce-groups';

/** The fixed start time of every scenario. */
export const now = Date.UTC(2026, 0, 1);
/** The seed makes a spec's keys, groups and noise the same in every run. */
export const random: RandomBytes = unsafeSeededRandom('scenario');

/** Returns the error code that a call throws, or undefined if it succeeds. */
export function catchCode(run: () => unknown): string | undefined {
  try {
    run();
  } catch (error) {
    if (error instanceof SecaggError) return error.code;
    throw error;
  }
  return undefined;
}

export const plan: GroupedPlan = {
  keys: ['m:a', 'm:b'],
  fields: defaultFields(),
  maxRequestsPerRouter: 1000,
  minParticipantsPerGroup: 2,
  maxParticipants: 64,
  privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1_000_000 },
  sendDelayMs: 0,
  durationMs: 1000,
};

/** Creates a fleet that allows rounds without noise, so that sums can be compared exactly. */
export const quietFleet = (
  size: number,
  threshold: number,
  routers: number,
  options: Partial<LocalFleetOptions> = {},
): LocalFleet =>
  new LocalFleet({
    routers,
    committee: { size, threshold },
    random,
    nowMs: now,
    ...options,
    cluster: { unsafe_no_noise: true, max_groups: 1024, ...options.cluster },
    limits: { unsafeNoNoise: true, ...options.limits },
  });

export interface Work {
  work(coordinator: LocalCoordinator, nowMs: number): void;
}

export class Scenario {
  readonly key: string;
  readonly config: RoundConfig;
  readonly closeMs: number;

  constructor(
    readonly fleet: LocalFleet,
    changes: Partial<GroupedPlan> = {},
    readonly openMs = now,
  ) {
    if (!fleet.coordinator.state.epoch) fleet.startEpoch(openMs);
    const terms = { ...plan, ...changes };
    ({ key: this.key, config: this.config } = terms.groups
      ? announceGroups(fleet, terms, openMs)
      : fleet.announce(terms, openMs));
    this.closeMs = openMs + terms.durationMs;
  }

  get round(): RoundState {
    return roundOf(this.fleet.coordinator.state, this.key);
  }

  get dimension(): number {
    return this.round.verified.dimension;
  }

  /**
   * Returns a router's vector. Each router uses a different power of two, so every subset of routers has a unique sum.
   */
  createVector(router: LocalRouter): Float64Array {
    const index = this.fleet.routers.indexOf(router);
    return Float64Array.from({ length: this.dimension }, (_, i) => 2 ** index * (i % 2 === 0 ? 1 : -1));
  }

  build(router: LocalRouter): Uint8Array {
    return router.contribution(this.fleet.coordinator, this.key, this.createVector(router), this.openMs);
  }

  /** Has the given routers contribute, or all routers by default. */
  contribute(routers: readonly LocalRouter[] = this.fleet.routers): this {
    for (const router of routers) router.send(this.fleet.coordinator, this.key, this.build(router));
    return this;
  }

  /** Advances time after the close with these members working, until the round finishes or is given up. */
  finish(members: readonly Work[] = this.fleet.members): this {
    const { coordinator } = this.fleet;
    for (const second of this.seconds) {
      if (this.isOver) return this;
      const at = this.closeMs + 1000 * second;
      for (let before = -1; before !== coordinator.steps;) {
        before = coordinator.steps;
        coordinator.tick(at);
        for (const member of members) member.work(coordinator, at);
      }
    }
    return this;
  }

  // Give the members twelve turns, then jump to the undecided timeout.
  private readonly seconds = [...Array(12).keys(), 60];

  get isOver(): boolean {
    return ['published', 'aborted', 'undecided'].includes(this.round.phase);
  }

  get transcript(): Transcript {
    return this.fleet.coordinator.transcript(this.key);
  }

  audit(): Extract<AuditedRound, { kind: 'opened' }> {
    const audited = auditTranscript(this.fleet.authority.publicKey, this.transcript);
    if (audited.kind !== 'opened') throw new Error('the round was aborted');
    return audited;
  }

  /** Asserts that the round was published, passes the audit, and has exactly these routers' sums in each group. */
  expectExactly(routers: readonly LocalRouter[]): void {
    expect(this.round.phase).toBe('published');
    const audited = this.audit();
    const opened = new Set(
      audited.set.groups.flatMap((group) => group.members.map((entry) => entry.header.router as string)),
    );
    expect([...opened].sort()).toEqual(routers.map((router) => router.identity.id as string).sort());
    for (const { group, members } of audited.set.groups) {
      const inGroup = new Set(members.map((entry) => entry.header.router));
      const expected = new Float64Array(this.dimension);
      for (const router of routers)
        if (inGroup.has(router.identity.id)) this.createVector(router).forEach((value, i) => (expected[i] += value));
      expect(audited.sums.find((sum) => sum.group === group)?.values).toEqual(expected);
    }
  }
}

/** Wraps a member so that it works only while the round is in one of these phases. */
export const presentIn = (scenario: Scenario, member: Work, ...phases: RoundState['phase'][]): Work => ({
  work: (coordinator, nowMs) => {
    if (phases.includes(scenario.round.phase)) member.work(coordinator, nowMs);
  },
});

/** The recommended committee sizes, and how many members may be offline in each. */
export const committees = [
  { size: 1, threshold: 1, absent: 0 },
  { size: 3, threshold: 2, absent: 0 },
  { size: 4, threshold: 2, absent: 1 },
  { size: 7, threshold: 3, absent: 2 },
  { size: 10, threshold: 4, absent: 3 },
] as const;

/** Partitions routers by their assigned group in the round. */
export function inGroups({ config }: Scenario, routers: readonly LocalRouter[]): LocalRouter[][] {
  const groups: LocalRouter[][] = Array.from({ length: config.groups }, () => []);
  for (const router of routers) groups[groupOf(config, router.identity.id)].push(router);
  return groups;
}

/** Announces rounds until the random group assignment satisfies `wanted`. */
export function drawGroups(
  announce: () => Scenario,
  wanted: (groups: LocalRouter[][]) => boolean,
  routers?: readonly LocalRouter[],
): Scenario {
  for (;;) {
    const scenario = announce();
    if (wanted(inGroups(scenario, routers ?? scenario.fleet.routers))) return scenario;
  }
}
