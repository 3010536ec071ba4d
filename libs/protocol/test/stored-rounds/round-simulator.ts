/** The opened group sums of a round with malicious routers, simulated without any cryptography. */
import { type PartyId, type RewardSignal, type RoundConfig } from '@secagg/schema';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { type GroupSums } from '../../src/accountability/plausibility';
import { noiseVariance } from '../../src/core/round/privacy';
import { groupOf } from '../../src/core/round/verified-round';
import { type Lie, type Signals, type Traffic, encodeVector } from '../support/routing-traffic';

export interface SimulatedRound {
  readonly config: RoundConfig;
  /** The sums of the groups that reach the minimum size. */
  readonly sums: readonly GroupSums[];
  /** The true values over all honest routers. */
  readonly truth: Signals;
  /** The opened groups that contain at least one malicious router. */
  readonly spoiled: ReadonlySet<number>;
}

export interface RoundSimulatorOptions {
  readonly config: RoundConfig;
  readonly traffic: Traffic;
  readonly routers: number;
  readonly liars: ReadonlyMap<number, Lie>;
  readonly seed: number;
}

export const routerName = (index: number): string => `router-${index}`;

export class RoundSimulator {
  private readonly random: () => number;
  private readonly gaussian: () => number;

  constructor(private readonly options: RoundSimulatorOptions) {
    this.random = uniform(options.seed);
    this.gaussian = gaussianFrom(this.random);
  }

  round(number: number): SimulatedRound {
    const { traffic, routers, liars } = this.options;
    const config = { ...this.options.config, round: number as RoundConfig['round'] };
    const { layout } = config;
    const seen = Array.from({ length: routers }, (_, i) => traffic.signals(i));
    const members = new Map<number, number[]>();
    seen.forEach((_, i) => {
      const group = groupOf(config, routerName(i) as PartyId);
      members.set(group, [...(members.get(group) ?? []), i]);
    });
    const opened = [...members]
      .filter(([, of]) => of.length >= config.min_participants_per_group)
      .sort(([a], [b]) => a - b);
    const sums = opened.map(([group, of]): GroupSums => {
      const noise = Math.sqrt(noiseVariance(config, of.length));
      const values = Float64Array.from({ length: layout.keys.length * layout.fields.length }, () =>
        Math.round(noise * this.gaussian()),
      );
      for (const i of of) {
        const vector = liars.get(i)?.(layout, seen[i], this.random) ?? encodeVector(layout, seen[i]);
        vector.forEach((value, c) => {
          values[c] += value;
        });
      }
      return { group, size: of.length, values: centred(values, layout.word_bits) };
    });
    return {
      config,
      sums,
      truth: pooled(seen.filter((_, i) => !liars.has(i))),
      spoiled: new Set(opened.filter(([, of]) => of.some((i) => liars.has(i))).map(([group]) => group)),
    };
  }
}

/** Reduces sums modulo 2^bits to their signed representatives. */
const centred = (values: Float64Array, bits: number): Float64Array =>
  values.map((value) => Number(BigInt.asIntN(bits, BigInt(value))));

/** Pools rates and latencies over all requests of all routers. */
export function pooled(signals: readonly Signals[]): Signals {
  const keys = new Set(signals.flatMap((of) => Object.keys(of)));
  return Object.fromEntries(
    [...keys].map((key): [string, RewardSignal] => {
      const entries = signals.flatMap((of) => (of[key] ? [of[key]] : []));
      const samples = entries.reduce((sum, entry) => sum + entry.total_samples, 0);
      const mean = (of: (entry: RewardSignal) => number) =>
        entries.reduce((sum, entry) => sum + of(entry) * entry.total_samples, 0) / samples;
      return [
        key,
        {
          total_samples: samples,
          success_rate: mean((entry) => entry.success_rate),
          avg_latency: mean((entry) => entry.avg_latency),
        },
      ];
    }),
  );
}
