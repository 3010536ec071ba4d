/** Gateways with different judges and prompts, whose rounds pass through the product's encoding, noise and rule. */
import {
  ASSUMED_COLLUDERS,
  createSignedRoundLayout,
  MIN_PARTICIPANTS,
  planShareVariance,
  sumRows,
} from '@secagg/fixtures/noisy-round';
import { sampleGamma } from '@secagg/priors/internal/prior';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { type RoundSummary, summariseRound } from '@secagg/regressions/summary';
import { type RegressionState, RETAINED_ROUNDS, trackRegressions } from '@secagg/regressions/track';
import { type RandomBytes, type RoundLayout } from '@secagg/schema';
import { getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { hashSeed, uniform, type Uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { sum } from '../statistics';
import { createOwnersLayout } from './owners-fleet';
import { FLEET_JUDGES, type Traffic } from './traffic';

const ABSENT_SHARE = 0.05;
const DAYS_BETWEEN_MIX_CHANGES = 30;
/** The concentration of the Dirichlet distribution from which each gateway's mix of prompts is drawn. */
const MIX_CONCENTRATION = 5;

interface Gateway {
  readonly judge: number;
  readonly mix: readonly number[];
}

interface Conditions {
  readonly loss?: number;
  /** The share of the gateways that new ones replace each day. */
  readonly turnover?: number;
}

/** A fleet of one stands for a gateway that applies the rule to its own data, without noise. */
export class RegressionSimulation {
  rounds: readonly RoundSummary[] = [];
  state: RegressionState = trackRegressions([]);
  private gateways: readonly Gateway[] = [];
  private round = 0;
  private minimum = MIN_PARTICIPANTS;
  private readonly shareVariances: number[] = [];
  private layout: RoundLayout;
  private quorum = { colluders: ASSUMED_COLLUDERS, getMinimum: (_nodes: number): number => MIN_PARTICIPANTS };
  private readonly random: Uniform;
  private readonly noiseSource: RandomBytes;

  constructor(
    private readonly traffic: Traffic,
    size: number,
    seed: string,
    private readonly startMs = 0,
  ) {
    this.layout = createSignedRoundLayout(traffic.keys);
    this.random = uniform(hashSeed(seed));
    this.noiseSource = unsafeSeededRandom(seed);
    this.grow(size);
  }

  /** Returns a fleet with the layout and quorum of `--owners several`. */
  static createRecommended(traffic: Traffic, size: number, seed: string): RegressionSimulation {
    const fleet = new RegressionSimulation(traffic, size, seed);
    fleet.layout = createOwnersLayout(traffic.keys);
    const getTerms = (nodes: number) => recommendTerms({ owners: 'several', nodes });
    fleet.quorum = { colluders: getTerms(size).colluders, getMinimum: (nodes) => getTerms(nodes).minParticipants };
    return fleet;
  }

  /** Returns a fleet with the same history and an independent future. */
  fork(seed: string): RegressionSimulation {
    const { rounds, state, gateways, round, minimum, shareVariances, layout, quorum } = this;
    const fork = new RegressionSimulation(this.traffic, 0, seed, this.startMs);
    Object.assign(fork, { rounds, state, gateways, round, minimum, shareVariances, layout, quorum });
    return fork;
  }

  grow(added: number): void {
    this.gateways = [...this.gateways, ...Array.from({ length: added }, () => this.createGateway())];
  }

  /** Returns the models that a new alarm names. */
  runRound({ loss = 0, turnover = 0 }: Conditions = {}): string[] {
    const { layout, random, traffic } = this;
    const round = ++this.round;
    const days = traffic.intervalMs / DAY_MS;
    this.gateways = this.gateways.map((gateway) => {
      if (random() < turnover * days) return this.createGateway();
      return random() < days / DAYS_BETWEEN_MIX_CHANGES ? { ...this.createGateway(), judge: gateway.judge } : gateway;
    });
    const isAlone = this.gateways.length === 1;
    const present = this.gateways.filter(() => isAlone || random() >= ABSENT_SHARE);
    const participants = present.length;
    const signedMinimum = this.quorum.getMinimum(this.gateways.length);
    const nextMinimum = Math.max(signedMinimum, getAdaptiveMinimum(participants));
    // As on a real coordinator, an aborted round is retried at the observed size.
    const minimum = participants < this.minimum ? nextMinimum : Math.max(signedMinimum, this.minimum);
    this.minimum = nextMinimum;
    if (!isAlone && participants < minimum) return [];

    const volumes = FLEET_JUDGES.map(() => traffic.shares.map(() => 0));
    for (const { judge, mix } of present) mix.forEach((share, kind) => (volumes[judge][kind] += share));
    const variance = isAlone
      ? 0
      : participants * (this.shareVariances[minimum] ??= planShareVariance(layout, minimum, this.quorum.colluders));
    const source = sumRows(layout, traffic.draw(volumes, loss, random), variance, this.noiseSource);
    const timeMs = this.startMs + round * traffic.intervalMs;
    this.rounds = [...this.rounds, summariseRound({ round, timeMs, participants, layout, source })].slice(
      -RETAINED_ROUNDS,
    );
    this.state = trackRegressions(this.rounds, this.state);
    return this.state.episodes.filter(({ detected }) => detected.round === round).map(({ model }) => model);
  }

  /** Runs until an alarm is raised, and returns undefined if there is none within this many days. */
  runUntilAlarm(maxDays: number, conditions?: Conditions): { days: number; models: string[] } | undefined {
    const step = this.traffic.intervalMs / DAY_MS;
    for (let days = step; days <= maxDays; days += step) {
      const models = this.runRound(conditions);
      if (models.length > 0) return { days, models };
    }
    return undefined;
  }

  private createGateway(): Gateway {
    const weights = this.traffic.shares.map((share) => sampleGamma(MIX_CONCENTRATION * share, 1, this.random));
    const total = sum(weights);
    return { judge: Math.floor(this.random() * FLEET_JUDGES.length), mix: weights.map((weight) => weight / total) };
  }
}
