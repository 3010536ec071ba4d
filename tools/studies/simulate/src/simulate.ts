/**
 * Runs the whole protocol in one process, using the wire encoding but no network, and measures the CPU time of each
 * role. Metrics are returned only if the decrypted sums exactly equal the participants' vectors plus noise.
 */
import { type PublishedResult } from '@secagg/protocol';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type LocalFleet, type LocalFleetOptions } from '@secagg/protocol/internal/local/local-fleet';
import { getMean } from '@secagg/sandbox/statistics';
import { type RoundConfig } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { contributionMessage, PAIRS_ROUND_VERSION, SIGNED_ROUND_VERSION } from '@secagg/schema/internal/messages/round';
import { median } from '@secagg/testbed/measure';
import { hashSeed, uniform } from '@secagg/test-support/random';
import { createProvenLayout } from './catalogue';
import { CheckedFleet, DELTA_INVERSE, type StudyRoundPlan, type RoundParts } from './checked-fleet';
import { sendInvalid } from './invalid-inputs';
import { CpuMeter, threadClock } from './meter';
import { type SimulationOptions } from './options';
import { measureProofs } from './proof-meter';
import { createRecommendedPlan, createRecommendedPolicy } from './recommended-fleet';
import { sample, trafficVector } from './traffic';

export interface RoundFigures {
  /** Time per router to verify the announcement, build the contribution and verify the receipt. */
  readonly router_cpu_ms: number;
  /**
   * The part of `router_cpu_ms` spent building the contribution: noise, encryption, sealing, signing and the budget
   * charge.
   */
  readonly build_cpu_ms: number;
  /** The coordinator's time for the whole round, from announcement to published transcript. */
  readonly coordinator_cpu_ms: number;
  /** The coordinator's time per contribution: verifying it, signing the receipt and adding it to the sum. */
  readonly coordinator_contribution_cpu_ms: number;
  /** Time per committee member for the whole round. */
  readonly committee_cpu_ms: number;
  /** Time to audit the published transcript. */
  readonly audit_cpu_ms: number;
  /** Time to verify one signature, sampled during the round, or while settling. It shows the processor's speed. */
  readonly reference_verify_ms: number;
  /** Body size of the largest contribution. */
  readonly upload_bytes: number;
  /** The part of `upload_bytes` that is the ciphertext with its proof. Requires `pairs`. */
  readonly ciphertext_bytes?: number;
  /** Mean time per contribution that a router spends proving, and the coordinator verifying. Requires `pairs`. */
  readonly prove_cpu_ms?: number;
  readonly verify_proof_cpu_ms?: number;
  /** Time for a member to recompute and attest the round. Requires `settle`. */
  readonly attest_cpu_ms?: number;
  /** Time for a router to verify the attestation and its own inclusion, and to adopt the result. Requires `settle`. */
  readonly settle_cpu_ms?: number;
  /** Bytes that a router downloads to settle the round. Requires `settle`. */
  readonly settle_download_bytes?: number;
}

const MAX_REQUESTS = 1000;

const coordinatorMethods = [
  'open',
  'work',
  'views',
  'tick',
  'takeSeat',
  'takeEpochSignature',
  'takeReport',
  'takeVote',
  'takeTransfer',
  'takeAnswer',
  'publish',
] as const;

/**
 * @param script the script for the second thread, if the options specify two threads
 * @throws Error if a round aborts or produces an incorrect sum
 */
export function simulate(options: SimulationOptions, script?: URL) {
  const simulation = new Simulation(options, options.threads === 2 ? script : undefined);
  for (let i = 0; i < (options.warmUp ?? 0); i++) simulation.runRound();
  const rounds = Array.from({ length: options.rounds }, () => simulation.runRound());
  const { layout, privacy } = rounds[0].config;
  return {
    /** In every round, each decrypted sum exactly matched the participants' vectors plus noise. */
    checked: true,
    ...(options.check === 'requests' && { rejected: simulation.listRejected() }),
    ...medians(rounds.map(({ figures }) => figures)),
    routers: options.routers,
    participants: simulation.participants,
    dropout: options.dropout,
    dimension: layoutDimension(layout),
    keys: layout.keys.length,
    fields: layout.fields.length,
    word_bits: layout.word_bits,
    suite: rounds[0].config.suite,
    committee: options.committee,
    noise_variance: privacy.noise_variance_numerator / privacy.noise_variance_denominator,
    rounds: options.rounds,
    /** With two threads, CPU times come from the main thread, and are means across routers instead of medians. */
    threads: options.threads,
  };
}

class Simulation {
  readonly participants: number;
  private readonly next: () => number;
  private readonly plan: StudyRoundPlan;
  private readonly checked: CheckedFleet;
  private readonly meter: CpuMeter;
  private readonly forgers = new Set<string>();

  constructor(
    private readonly options: SimulationOptions,
    script: URL | undefined,
  ) {
    const { routers, committee, unsafeNoNoise, seed } = options;
    const hasPairs = options.pairs !== undefined || options.check === 'requests';
    const unit = hasPairs ? 'request' : 'router';
    this.participants = routers - Math.round(routers * options.dropout);
    this.next = uniform(hashSeed(seed ?? String(Date.now())));
    this.plan = {
      // The policy signs the keys and fields of a round with pairs.
      keys: [],
      fields: [],
      ...(!hasPairs && { vector: { length: options.dimension, l2Bound: 1 } }),
      maxRequestsPerRouter: MAX_REQUESTS,
      minParticipantsPerGroup:
        options.minParticipants ?? Math.max(1, Math.floor((this.participants - (options.invalid ?? 0)) / 2)),
      maxParticipants: routers,
      suite: options.suite,
      privacy: { unit, rho: unsafeNoNoise ? 'unsafe-none' : options.rho, deltaInverse: DELTA_INVERSE },
      ...(options.pairs && createRecommendedPlan(routers)),
    };
    const layout = options.check === 'requests' ? createProvenLayout(options.dimension, MAX_REQUESTS) : undefined;
    const fleet: Omit<LocalFleetOptions, 'random' | 'nowMs'> = {
      routers,
      committee,
      cluster: { unsafe_no_noise: unsafeNoNoise, privacy_units: [unit], ...(layout && { layout }) },
      policy: {
        suites: [options.suite],
        ...(layout && { protocol_versions: [1, SIGNED_ROUND_VERSION, PAIRS_ROUND_VERSION] }),
      },
      limits: { unsafeNoNoise, privacyUnit: unit },
      ...(options.pairs && createRecommendedPolicy(routers, options.pairs)),
    };
    this.checked = new CheckedFleet(seed, fleet, script);
    this.meter = script ? new CpuMeter(threadClock()) : new CpuMeter();
    const { coordinator, members } = this.checked.fleet;
    this.meter.attach('coordinator', coordinator, ...coordinatorMethods);
    this.meter.attach('receive', coordinator, 'contribute');
    members.forEach((member, j) => this.meter.attach(`member-${j}`, member, 'work'));
  }

  /** @throws Error unless the coordinator's evidence names exactly the routers that sent invalid inputs */
  listRejected(): string[] {
    const { authority, coordinator } = this.checked.fleet;
    const stored = [...coordinator.state.misbehaviour.values()];
    const named = stored.map(({ evidence }) => verifyEvidence(authority.publicKey, evidence).party).sort();
    const expected = [...this.forgers].sort();
    if (named.join() !== expected.join())
      throw new Error(`expected evidence against [${expected.join(', ')}], got [${named.join(', ')}]`);
    return named;
  }

  runRound(): { config: RoundConfig; figures: RoundFigures } {
    const { checked, meter, options, next } = this;
    const { fleet } = checked;
    meter.reset();
    const announced = meter.run('coordinator', () => checked.announce(this.plan));
    const { key, config } = announced;
    const present = sample(this.participants, options.routers, next);
    [...present].slice(0, options.invalid ?? 0).forEach((index, attack) => {
      present.delete(index);
      this.forgers.add(fleet.routers[index].identity.id);
      sendInvalid(checked, key, fleet.routers[index], attack);
    });
    const receivedBeforeMs = meter.ms('receive');
    const samples = { router: [] as number[], build: [] as number[], receive: [] as number[] };
    let before = { router: 0, build: 0, receive: receivedBeforeMs };
    /** Returns the CPU time that each role has used since the previous call. */
    const spent = (): typeof before => {
      const last = before;
      const now = { router: meter.ms('router'), build: meter.ms('build'), receive: meter.ms('receive') };
      before = now;
      return { router: now.router - last.router, build: now.build - last.build, receive: now.receive - last.receive };
    };
    let largest: Uint8Array = new Uint8Array();
    const parts: RoundParts = {
      vectorOf: (i) => (present.has(i) ? trafficVector(config, options.requestsPerRouter, next) : undefined),
      run: (role, work) => meter.run(role, work),
      onBuilt: () => {
        const { router, build } = spent();
        samples.build.push(build);
        samples.router.push(router + build);
      },
      onSent: (router, bytes) => {
        // Free the round state. No real process would hold thousands of copies of the announcement.
        if (!options.settle) router.forget(key);
        if (bytes.length > largest.length) largest = bytes;
        const { router: receipt, receive } = spent();
        samples.router[samples.receive.length] += receipt;
        samples.receive.push(receive);
      },
    };
    const [opened, { proveMs, verifyMs }] = measureProofs(meter, () => checked.runRound(announced, parts));
    const settled = options.settle ? measureSettlement(fleet, key, publishedResult(opened), checked.nowMs) : {};
    checked.forget(key);
    const usual = options.threads === 2 ? getMean : median;
    const members = fleet.members.map((_, j) => meter.ms(`member-${j}`)).filter((ms) => ms > 0);
    return {
      config,
      figures: {
        router_cpu_ms: usual(samples.router),
        build_cpu_ms: usual(samples.build),
        coordinator_contribution_cpu_ms: usual(samples.receive),
        upload_bytes: largest.length,
        ...(options.pairs && {
          ciphertext_bytes: contributionMessage.view(largest).ciphertext.length,
          prove_cpu_ms: proveMs / present.size,
          verify_proof_cpu_ms: verifyMs / present.size,
        }),
        coordinator_cpu_ms: meter.ms('coordinator') + meter.ms('receive'),
        committee_cpu_ms: median(members),
        audit_cpu_ms: meter.ms('auditor'),
        reference_verify_ms: meter.verifyMs(),
        ...settled,
      },
    };
  }
}

const medians = (figures: readonly RoundFigures[]): RoundFigures =>
  Object.fromEntries(
    Object.keys(figures[0]).map((name) => [
      name,
      median(figures.map((entry) => entry[name as keyof RoundFigures] ?? NaN)),
    ]),
  ) as unknown as RoundFigures;

/** Number of routers sampled. It is large enough for the median to reflect JIT-optimised code, as in a service. */
const ROUTERS = 45;

/**
 * Measures how long a sample of routers takes to settle a published round using the members' attestations.
 * @throws Error if a router computes a different result
 */
function measureSettlement(
  { coordinator, members, routers }: LocalFleet,
  key: string,
  recorded: PublishedResult,
  nowMs: number,
): Pick<RoundFigures, 'attest_cpu_ms' | 'settle_cpu_ms' | 'settle_download_bytes' | 'reference_verify_ms'> {
  // Use the process clock, because the thread clock is too coarse. The second thread is idle at this point.
  const meter = new CpuMeter();
  const timed = (work: () => void): number => {
    const before = meter.ms('auditor');
    meter.run('auditor', work);
    return meter.ms('auditor') - before;
  };
  const attest: number[] = [];
  const { threshold } = coordinator.state.rounds.get(key)?.verified.epoch ?? { threshold: 0 };
  for (const member of members.slice(0, threshold)) attest.push(timed(() => member.attest(coordinator, key)));
  const outcome = coordinator.outcome(key);
  const settle: number[] = [];
  meter.reset();
  let bytes = 0;
  // Fetch all proofs before timing starts, because the coordinator's garbage is collected in the background.
  const shown = routers
    .filter(({ state }) => state.participations.has(key))
    .slice(0, ROUTERS)
    .map((router) => ({ router, inclusion: coordinator.inclusion(key, router.identity.id) }));
  for (const { router, inclusion } of shown) {
    let signal: unknown;
    settle.push(
      timed(() => {
        ({ signal } = publishedResult(router.settleAttested(outcome, inclusion, key, nowMs)));
      }),
    );
    if (JSON.stringify(signal) !== JSON.stringify(recorded.signal))
      throw new Error(`${router.identity.id} computed a result that differs from the published one`);
    bytes = Math.max(bytes, outcome.length + inclusion.length);
  }
  return {
    attest_cpu_ms: median(attest),
    settle_cpu_ms: median(settle),
    settle_download_bytes: bytes,
    reference_verify_ms: meter.verifyMs(),
  };
}
