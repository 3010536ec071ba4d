import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { type RoundConfig } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { verifyEvidence } from '../src/accountability/evidence/verify-evidence';
import { sumsOfRound } from '../src/cohorts/cohort-sums';
import { type RoundPlan } from '../src/core/coordinator/announce-round';
import { verifyAnnouncement } from '../src/core/round/verified-round';
import { buildContribution } from '../src/core/router/contribute';
import { signDocument } from '../src/core/wire/documents';
import { type LocalRouter } from '../src/local/local-router';
import { implausibility } from '../src/accountability/plausibility';
import { getPeriodMinimum } from '../src/core/round/periods';
import { estimateProvenBytes, fitParticipants } from '../src/core/verified-inputs/capacity';
import { catchCode, now, plan, quietFleet, random, Scenario } from './support/scenario';

const LIMIT = 50;
const PERIOD_MS = 60_000;
const noisy = { privacy: { ...plan.privacy, rho: 0.005, assumedColluders: 1 } };
const listModels = (length: number): string[] => Array.from({ length }, (_, i) => `m${i}`);

class PairScenario extends Scenario {
  override createVector(router: LocalRouter): Float64Array {
    const length = LIMIT - this.fleet.routers.indexOf(router);
    const rows = listModels(2).flatMap((model) =>
      Array.from({ length }, (_, i) => ({ model, task: 'general', success: i % 3 > 0, latency_s: i, quality: 0.7 })),
    );
    return accumulate(this.config.layout, rows).vector;
  }

  /** Sends a vector with the same value in every coordinate, and returns the error code. */
  forge(router: LocalRouter, value: number, forgery: Forgery = 'invalid-proof'): string | undefined {
    const vector = new Float64Array(this.dimension).fill(value);
    const { bytes } = buildContribution(this.round.verified, router.identity, vector, random, now, forgery);
    return catchCode(() => this.fleet.coordinator.contribute(this.key, bytes));
  }

  get convictions(): string[] {
    return [...this.fleet.coordinator.state.misbehaviour.values()]
      .map(({ evidence }) => verifyEvidence(this.fleet.authority.publicKey, evidence))
      .map(({ kind, party }) => `${kind} ${party}`);
  }

  /** Verifies the announcement after the coordinator has changed it. */
  verifyChanged(changes: Partial<RoundConfig>): void {
    const { view, epoch } = this.round.verified;
    const { secretKey } = this.fleet.coordinator.context.identity;
    verifyAnnouncement(
      view,
      epoch,
      signDocument(roundConfigMessage, view.fleet, { ...this.config, ...changes }, secretKey),
    );
  }
}

interface Options extends Partial<RoundPlan> {
  readonly models?: number;
  readonly limit?: number;
  readonly proofs?: boolean;
}

function start({ input, models = 2, limit = LIMIT, proofs, ...changes }: Options = {}): PairScenario {
  const layout = createSignedLayout({ input, pairs: { models: listModels(models), maxRequests: limit, proofs } });
  const cluster = { privacy_units: ['request' as const], layout, periods: { min_ms: PERIOD_MS } };
  const terms = { keys: buildWatchKeys(listModels(2)), startMs: now - PERIOD_MS, minParticipantsPerGroup: 5 };
  return new PairScenario(quietFleet(4, 2, 6, { cluster, policy: { protocol_versions: [1, 2, 3, 4] } }), {
    ...terms,
    ...changes,
  });
}

describe.each(['requests', 'signals'] as const)('with proofs, periods and the input %s', (input) => {
  it.each(['invalid-proof', 'false-share'] as const)('excludes and names the sender of an %s', (forgery) => {
    const scenario = start({ input });
    const honest = scenario.fleet.routers.slice(0, 5);
    scenario.contribute(honest).forge(scenario.fleet.routers[5], -1e6, forgery);
    scenario.finish().expectExactly(honest);
    expect(scenario.convictions).toEqual(['invalid-input router-5']);
  });

  it("adds every router's announced noise", () => {
    const scenario = start({ input, models: input === 'signals' ? 160 : 50, ...noisy });
    const noise = Float64Array.from(scenario.contribute().finish().audit().sums[0].values);
    for (const router of scenario.fleet.routers)
      scenario.createVector(router).forEach((value, i) => (noise[i] -= value));
    const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = scenario.config.privacy;
    const variance = noise.reduce((sum, value) => sum + value ** 2, 0) / noise.length;
    // The tolerance is six standard errors, and less than a quarter of the variance.
    expect(noise.length).toBeGreaterThan(1200);
    expect(Math.abs(variance / ((6 * numerator) / denominator) - 1)).toBeLessThan(6 * Math.sqrt(2 / noise.length));
  });

  it('adds the truncation of the noise to delta', () => {
    const { cost } = start({ input, ...noisy })
      .contribute()
      .finish()
      .audit();
    expect((cost.delta - 1e-6) / ((1 + Math.exp(cost.epsilon)) * 6 * 2 ** -56)).toBeCloseTo(1, 4);
  });

  it.each([-1, 1])('publishes a sum without noise if every coordinate is off by %i', (value) => {
    const scenario = start({ input });
    for (const router of scenario.fleet.routers) expect(scenario.forge(router, value)).toBeUndefined();
    expect(sumsOfRound(scenario.finish().audit()).sums[0]).toBe(6 * value);
  });

  it.each([100_000, 1_000_000])('plans %i requests per pair for 1,000 participants', (limit) => {
    expect(start({ input, limit, maxParticipants: 1000, ...noisy }).config.max_participants).toBe(1000);
  });
});

describe('when too few honest routers remain', () => {
  it.each(['invalid-proof', 'false-share'] as const)('aborts, and names the sender of an %s', (forgery) => {
    const scenario = start();
    const { routers, coordinator } = scenario.fleet;
    scenario.contribute(routers.slice(0, 4)).forge(routers[5], 2 ** 60, forgery);
    expect(scenario.finish().round.phase).toBe('aborted');
    expect(scenario.convictions).toEqual(['invalid-input router-5']);
    expect(getPeriodMinimum(coordinator.state.view, coordinator.state.view.policy.clusters[0])).toBe(5);
  });
});

it('publishes a cohort sum although every router abuses its allowance', () => {
  const scenario = start({ input: 'signals', ...noisy });
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = scenario.config.privacy;
  const value = -Math.floor(7 * Math.sqrt(numerator / denominator));
  for (const router of scenario.fleet.routers) expect(scenario.forge(router, value)).toBeUndefined();
  const audited = scenario.finish().audit();
  expect(implausibility({ ...scenario.config, verified_inputs: undefined }, audited.sums[0])).toBeDefined();
  expect(sumsOfRound(audited).sums[0]).toBe(6 * value);
});

describe('without proofs', () => {
  const scenario = start({ proofs: false });
  const { config, dimension } = scenario;
  const { keys, fields } = config.layout;

  it.each([
    [1, 'samples', LIMIT],
    [0, 'quality_samples', 200],
  ])('limits the sum of key %i by its own limit', (key, field, limit) => {
    const f = fields.findIndex(({ name }) => name === field);
    const sums = { group: 0, size: 5, values: new Float64Array(dimension) };
    sums.values[key * fields.length + f] = 5 * limit * (fields[f].comparison_scale ?? fields[f].scale);
    const withLowTotal = { ...config, layout: { ...config.layout, max_requests_per_router: 1 } };
    expect(implausibility(withLowTotal, sums)).toBeUndefined();
    sums.values[key * fields.length + f]++;
    expect(implausibility(config, sums)).toEqual({ reason: 'out_of_range', key: keys[key], field });
  });

  it('rejects an announcement with proofs', () => {
    expect(() => scenario.verifyChanged({ verified_inputs: { max_scored_per_router: 300 } })).toThrow(
      'does not enable',
    );
  });
});

describe('when the coordinator changes the announcement', () => {
  const scenario = start();
  const { layout } = scenario.config;
  const withLayout = (changes: Partial<typeof layout>): Partial<RoundConfig> => ({ layout: { ...layout, ...changes } });

  it.each<[string, Partial<RoundConfig>, string]>([
    ['another limit', withLayout({ max_requests_per_pair: LIMIT - 1 }), 'its limit per pair is 49'],
    [
      'no limit',
      { v: 3, ...withLayout({ max_requests_per_pair: undefined, word_bits: 40 }) },
      'limit per pair is absent',
    ],
    ['another total', withLayout({ max_requests_per_router: 299 }), 'the sum of the limits'],
    ['a missing pair', withLayout({ keys: layout.keys.slice(0, -1) }), 'its pairs differ'],
    ['an added pair', withLayout({ keys: [...layout.keys, 'm2:general'] }), 'its pairs differ'],
    [
      'the latency of failures',
      withLayout({ fields: layout.fields.map((field) => ({ ...field, successes_only: undefined })) }),
      'its fields differ',
    ],
    ['version 3', { v: 3 }, 'must be 4'],
    ['no proofs', { verified_inputs: undefined }, 'requires verified inputs'],
    ['a limit on scores', { verified_inputs: { max_scored_per_router: 10 } }, 'no limit on scores'],
  ])('rejects %s', (_, changes, problem) => {
    expect(() => scenario.verifyChanged(changes)).toThrow(problem);
  });
});

describe('with many pairs', () => {
  it('lowers the limit on participants, but never below the roster', () => {
    const { config, round } = start({ models: 512, limit: 2500, maxParticipants: 1000, ...noisy });
    const bytes = round.verified.cipher().ciphertextBytes + 4096;
    expect(config.max_participants).toBe(Math.floor(8e8 / bytes));
    const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = config.privacy;
    const terms = {
      layout: { ...config.layout, max_participants: 1000 },
      maxScored: 0,
      variance: { numerator, denominator },
    };
    expect(() => fitParticipants(terms, round.verified.epoch, config.max_participants + 1)).toThrow(
      'a transcript can store',
    );
  });

  it('estimates the size of a contribution', () => {
    const { verified } = start({ models: 84, limit: 2500, keys: [], ...noisy }).round;
    const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500 } });
    expect(
      estimateProvenBytes(layout, 84, verified.view.policy.committee) / verified.cipher().ciphertextBytes,
    ).toBeCloseTo(1, 1);
  });

  it('needs proofs to be off above 512 pairs', () => {
    expect(() => start({ models: 513 })).toThrow('up to 512 model–task pairs, got 513');
    expect(start({ models: 513, proofs: false }).config.v).toBe(4);
  });
});
