/**
 * Checks the recomputed results of stored rounds with 55 routers in 11 groups, 5 of them malicious. Groups change every
 * round. There is no guarantee if the malicious routers land in half or more of the opened groups, so such rounds are
 * counted but not compared with the true values.
 */
import { epsilonToRho } from '@secagg/dp-noise';
import { type Combination, type RandomBytes, type RoundConfig } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { uniform } from '@secagg/test-support/random';
import { type AuditedRound, auditTranscript } from '../../src';
import { combineGroups } from '../../src/stored-rounds/groups/combine';
import { examineGroups } from '../../src/stored-rounds/groups/examine';
import { publishedResult, publishedResultBytes } from '../../src/core/result/published-result';
import { LocalFleet } from '../../src/local/local-fleet';
import { runCommittee } from '../../src/local/local-member';
import { announceGroups } from './announce-groups';
import { pooled, RoundSimulator, routerName, type SimulatedRound } from './round-simulator';
import { lies, type Lie, type Signals, Traffic, encodeVector } from '../support/routing-traffic';

const now = Date.UTC(2026, 0, 1);
const routers = 55;
const keys = 12;
const measures = ['total_samples', 'success_rate', 'avg_latency'] as const;

/** Returns a seeded random source, so that groups and noise are the same in every run. */
const unsafeRandom = (seed: number): RandomBytes => {
  const random = uniform(seed);
  return (length) => Uint8Array.from({ length }, () => Math.floor(256 * random()));
};

const makeTraffic = (requests: number, seed: number) => new Traffic({ keys, routers, requests }, seed);

const makePlan = (epsilon: number, requests: number, combination?: Combination) => ({
  keys: makeTraffic(requests, 1).keys,
  fields: defaultFields(),
  maxRequestsPerRouter: 3 * requests,
  minParticipantsPerGroup: 3,
  maxParticipants: 64,
  groups: 11,
  ...(combination ? { combination } : {}),
  privacy: { unit: 'request' as const, rho: epsilonToRho(epsilon, 1e-6), deltaInverse: 1_000_000 },
  sendDelayMs: 0,
  durationMs: 1000,
});

function newFleet(size: number, seed: number): LocalFleet {
  const fleet = new LocalFleet({
    routers: size,
    committee: { size: 4, threshold: 2 },
    random: unsafeRandom(seed),
    nowMs: now,
    cluster: { max_groups: 1024 },
  });
  fleet.startEpoch(now);
  return fleet;
}

const makeConfig = (epsilon: number, requests: number, combination: Combination, seed: number): RoundConfig =>
  announceGroups(newFleet(4, seed), makePlan(epsilon, requests, combination), now).config;

const liarsAt = (of: readonly Lie[]): ReadonlyMap<number, Lie> => new Map(of.map((lie, i) => [3 + 11 * i, lie]));
const withinTolerance = ({ spoiled, sums }: SimulatedRound): boolean => 2 * spoiled.size < sums.length;

/** Caches each round's examination, which dominates the test's running time. */
const examinations = new WeakMap<SimulatedRound, ReturnType<typeof examineGroups>>();
function examine(round: SimulatedRound): ReturnType<typeof examineGroups> {
  const examined = examinations.get(round) ?? examineGroups(round.config, round.sums);
  examinations.set(round, examined);
  return examined;
}

interface Errors {
  /** The error of every model–task pair and measure, in standard errors. */
  readonly standardised: readonly number[];
  readonly withheld: number;
}

/**
 * Computes the errors relative to the honest routers. The true count is their requests per participant times the number
 * of combined participants.
 */
function measureErrors(round: SimulatedRound, honest: number): Errors {
  const examined = examine(round);
  const { combination } = round.config;
  if (combination === 'sum') throw new Error('nothing to combine');
  const { keys: combined, withheld } = combineGroups(round.config, examined, combination);
  const participants = examined.plausible.reduce((sum, { size }) => sum + size, 0);
  const standardised = [...combined].flatMap(([key, { details }]) =>
    measures.map((measure) => {
      const truth = round.truth[key][measure] * (measure === 'total_samples' ? participants / honest : 1);
      return (details.unclamped[measure] - truth) / details.standard_errors[measure];
    }),
  );
  return { standardised, withheld: withheld.length };
}

const share = (values: readonly number[], test: (value: number) => boolean): number =>
  values.filter(test).length / values.length;

const attacks: Record<string, { epsilon: number; requests: number; of: readonly Lie[] }> = {
  'each using a different attack': {
    epsilon: 1,
    requests: 2000,
    of: [lies.boasts, lies.smears, lies.inverts, lies.exceeds, lies.garbage],
  },
  'all biased in one direction within range': {
    epsilon: 1,
    requests: 4000,
    of: [lies.smears, lies.smears, lies.smears, lies.smears, lies.smears],
  },
  'sending out-of-range values and garbage': {
    epsilon: 4,
    requests: 2000,
    of: [lies.exceeds, lies.contradicts, lies.garbage, lies.exceeds, lies.garbage],
  },
  'inventing rates within range': {
    epsilon: 4,
    requests: 2000,
    of: [lies.invents, lies.invents, lies.invents, lies.boasts, lies.smears],
  },
};

describe.each(Object.entries(attacks))('30 rounds with 5 malicious routers %s', (_name, { epsilon, requests, of }) => {
  const liars = liarsAt(of);
  const simulator = new RoundSimulator({
    config: makeConfig(epsilon, requests, 'median', 7),
    traffic: makeTraffic(requests, 1),
    routers,
    liars,
    seed: 11,
  });
  const rounds = Array.from({ length: 30 }, (_, i) => simulator.round(i + 1));

  it('keeps 99% of results within 3 standard errors of the truth', () => {
    const tolerable = rounds.filter(withinTolerance);
    expect(tolerable.length).toBeGreaterThan(20);
    const errors = tolerable.map((round) => measureErrors(round, routers - liars.size));
    const standardised = errors.flatMap((entry) => entry.standardised);
    // Most results must be published and not withheld.
    expect(standardised.length).toBeGreaterThan(0.95 * tolerable.length * keys * measures.length);
    expect(share(standardised, (error) => Math.abs(error) > 3)).toBeLessThanOrEqual(0.01);
  });
});

describe('without malicious routers', () => {
  const simulator = new RoundSimulator({
    config: makeConfig(1, 2000, 'trimmed-mean', 7),
    traffic: makeTraffic(2000, 1),
    routers,
    liars: new Map(),
    seed: 12,
  });
  const rounds = Array.from({ length: 30 }, (_, i) => simulator.round(i + 1));

  it('flags at most 3% of groups', () => {
    const flags = rounds.flatMap((round) => examine(round).scores.map(({ flagged }) => Number(flagged)));
    expect(share(flags, (flag) => flag === 1)).toBeLessThanOrEqual(0.03);
  });

  it('reports standard errors that are not overly conservative', () => {
    const errors = rounds.flatMap((round) => measureErrors(round, routers).standardised);
    expect(share(errors, (error) => Math.abs(error) > 3)).toBeLessThanOrEqual(0.01);
    expect(Math.sqrt(errors.reduce((sum, error) => sum + error ** 2, 0) / errors.length)).toBeGreaterThan(0.4);
  });
});

it('withholds a trimmed mean only if more than two groups are corrupted', () => {
  const config = makeConfig(1, 2000, 'trimmed-mean', 7);
  const run = (of: readonly Lie[]) => {
    const liars = liarsAt(of);
    const simulator = new RoundSimulator({ config, traffic: makeTraffic(2000, 1), routers, liars, seed: 13 });
    return Array.from({ length: 15 }, (_, i) => simulator.round(i + 1))
      .filter(({ spoiled }) => spoiled.size === of.length)
      .map((round) => measureErrors(round, routers - of.length));
  };
  const two = run([lies.smears, lies.smears]);
  expect(two.length).toBeGreaterThan(3);
  expect(
    share(
      two.flatMap(({ standardised }) => standardised),
      (error) => Math.abs(error) > 3,
    ),
  ).toBeLessThanOrEqual(0.01);
  const four = run([lies.smears, lies.smears, lies.smears, lies.smears]);
  expect(four.length).toBeGreaterThan(3);
  expect(four.every(({ standardised, withheld }) => standardised.length === 0 && withheld === keys)).toBe(true);
});

describe('a noisy round through the full protocol', () => {
  const liars = liarsAt(attacks['each using a different attack'].of);
  const liarNames = [...liars.keys()].map(routerName);
  type Opened = Extract<AuditedRound, { kind: 'opened' }>;
  let audited: Opened;
  let truth: Signals;

  beforeAll(() => {
    const fleet = newFleet(routers, 21);
    const { key, config } = announceGroups(fleet, makePlan(1, 2000, 'median'), now);
    const traffic = makeTraffic(2000, 1);
    const random = uniform(3);
    const honest: Signals[] = [];
    fleet.routers.forEach((router, i) => {
      const signals = traffic.signals(i);
      const lie = liars.get(i);
      if (!lie) honest.push(signals);
      const vector = lie ? lie(config.layout, signals, random) : encodeVector(config.layout, signals);
      router.send(fleet.coordinator, key, router.contribution(fleet.coordinator, key, vector, now));
    });
    runCommittee(fleet.coordinator, fleet.members, now + 1000);
    const result = auditTranscript(fleet.authority.publicKey, fleet.coordinator.transcript(key));
    if (result.kind !== 'opened') throw new Error('not opened');
    audited = result;
    truth = pooled(honest);
  });

  const errors = ({ details }: ReturnType<typeof publishedResult>): number[] =>
    Object.entries(details).flatMap(([key, { unclamped, standard_errors }]) =>
      (['success_rate', 'avg_latency'] as const).map(
        (measure) => Math.abs(unclamped[measure] - truth[key][measure]) / standard_errors[measure],
      ),
    );

  it('stays within 3 standard errors of the honest values', () => {
    const result = publishedResult(audited);
    expect(Object.keys(result.details)).toHaveLength(keys);
    expect(Math.max(...errors(result))).toBeLessThan(3);
    expect(result.signal.participant_count).toBe(result.participants.length);
    expect(result.signal.privacy_budget_used).toBe(audited.cost.epsilon);
  });

  it('is unusable as a plain sum (negative control)', () => {
    const { round } = audited;
    const sum = publishedResult({ ...audited, round: { ...round, config: { ...round.config, combination: 'sum' } } });
    expect(sum.robust).toBeUndefined();
    const worthless = keys - Object.keys(sum.details).length + errors(sum).filter((error) => error > 30).length;
    expect(worthless).toBeGreaterThan(keys / 2);
  });

  it('publishes the discarded groups and all scores deterministically', () => {
    const result = publishedResult(audited);
    const { robust } = result;
    if (!robust) throw new Error('no report');
    const discarded = robust.discarded_groups.flatMap(({ routers: of }) => of);
    // If a router sends impossible values, its whole group is discarded. Groups with false but in-range values remain,
    // and are outvoted.
    expect(discarded).toEqual(expect.arrayContaining([3 + 33, 3 + 44].map(routerName)));
    expect(result.participants.some((router) => discarded.includes(router))).toBe(false);
    expect(robust.combined_groups).toHaveLength(robust.scores.length - robust.discarded_groups.length);
    const spoiled = audited.set.groups
      .filter(({ members }) => members.some(({ header }) => liarNames.includes(header.router)))
      .map(({ group }) => group);
    expect(robust.scores.filter(({ flagged }) => flagged).map(({ group }) => group)).toEqual(spoiled);
    const read = JSON.parse(new TextDecoder().decode(publishedResultBytes(result))) as unknown;
    expect(read).toEqual(result);
    expect(publishedResultBytes(publishedResult(audited))).toEqual(publishedResultBytes(result));
  });
});

describe('announcements', () => {
  it.each([1, 2])('rejects a median of %d groups, which tolerates no corruption', (groups) => {
    const fleet = newFleet(4, 5);
    expect(() => announceGroups(fleet, { ...makePlan(1, 2000, 'median'), groups }, now)).toThrow(
      expect.objectContaining({ code: 'policy' }),
    );
    expect(() => announceGroups(fleet, { ...makePlan(1, 2000, 'sum'), groups }, now)).not.toThrow();
  });
});
