/**
 * A round that no honest fleet could have produced is published as implausible, with the reason and without any
 * metrics, whatever its combination.
 */
import { type RoundConfig } from '@secagg/schema';
import { type AuditedRound } from '../src';
import { publishedResult, publishedResultBytes } from '../src/core/result/published-result';
import { pastRounds } from '../src/core/coordinator/past-rounds';
import { LocalFleet } from '../src/local/local-fleet';
import { type LocalRouter } from '../src/local/local-router';
import { drawGroups, inGroups, now, quietFleet, random, Scenario } from './support/scenario';

const REQUESTS = 1000;
const fieldAt = (config: RoundConfig, name: string) => config.layout.fields.findIndex((field) => field.name === name);

/** Builds a vector of `requests` successful requests for the first model–task pair, each with a mid-range latency. */
function honest({ config, dimension }: Scenario, requests: number): Float64Array {
  const vector = new Float64Array(dimension);
  for (const name of ['samples', 'successes']) {
    const field = config.layout.fields[fieldAt(config, name)];
    vector[fieldAt(config, name)] = requests * (field.bound_units - field.centre_units);
  }
  return vector;
}

function send(scenario: Scenario, router: LocalRouter, vector: Float64Array): void {
  const { coordinator } = scenario.fleet;
  router.send(coordinator, scenario.key, router.contribution(coordinator, scenario.key, vector, now));
}

describe('a plain sum', () => {
  const fleet = quietFleet(4, 2, 5);
  const terms = { maxRequestsPerRouter: REQUESTS };

  it('is published normally when routers stay within their limits', () => {
    const scenario = new Scenario(fleet, terms);
    for (const router of fleet.routers) send(scenario, router, honest(scenario, REQUESTS));
    const result = publishedResult(scenario.finish().audit());
    expect(result).not.toHaveProperty('implausible');
    expect(result.signal.reward_signals['m:a'].total_samples).toBe(5 * REQUESTS);
  });

  it('is published as implausible when it exceeds the request limit', () => {
    const scenario = new Scenario(fleet, terms);
    const [liar, ...others] = fleet.routers;
    send(scenario, liar, honest(scenario, 13_806));
    for (const router of others) send(scenario, router, honest(scenario, 100));
    const audited = scenario.finish().audit();
    expect(scenario.round.phase).toBe('published');
    const result = publishedResult(audited);
    expect(result.implausible).toEqual([
      {
        group: 0,
        routers: fleet.routers.map(({ identity }) => identity.id),
        reason: 'out_of_range',
        key: 'm:a',
        field: 'samples',
      },
    ]);
    expect(result.signal.reward_signals).toEqual({});
    expect(result.details).toEqual({});
    expect(result.withheld).toEqual(['m:a', 'm:b'].map((key) => ({ key, reason: 'implausible' })));
    expect(result.participants).toHaveLength(5);
    expect(JSON.parse(new TextDecoder().decode(publishedResultBytes(result)))).toEqual(result);
  });

  it('is implausible if any one group is, and names that group', () => {
    const wide = quietFleet(4, 2, 12);
    const scenario = drawGroups(
      () => new Scenario(wide, { ...terms, groups: 2 }),
      (groups) => groups.every((group) => group.length >= 2),
    );
    const [first, second] = inGroups(scenario, wide.routers);
    const vector = honest(scenario, 10);
    vector[fieldAt(scenario.config, 'successes')] *= 2;
    for (const router of second) send(scenario, router, vector.slice());
    for (const router of first) send(scenario, router, honest(scenario, 10));
    expect(publishedResult(scenario.finish().audit()).implausible).toEqual([
      expect.objectContaining({ group: 1, reason: 'inconsistent', key: 'm:a', field: 'successes' }),
    ]);
  });
});

/** Builds an audited round in which every group's sums have the largest value that a 48-bit word can hold. */
function allLie(combination: RoundConfig['combination'], groups: number): Extract<AuditedRound, { kind: 'opened' }> {
  const fleet = new LocalFleet({
    routers: 1,
    committee: { size: 1, threshold: 1 },
    cluster: { max_groups: 1024 },
    random,
    nowMs: now,
  });
  fleet.startEpoch(now);
  const scenario = new Scenario(fleet, {
    groups: 3,
    combination: 'median',
    maxParticipants: 256,
    maxRequestsPerRouter: 2 ** 21,
    privacy: { unit: 'request', rho: 0.5, deltaInverse: 1_000_000 },
  });
  const { verified: round } = scenario.round;
  expect(round.config.layout.word_bits).toBe(48);
  const largest = new Float64Array(round.dimension).fill(2 ** 47 - 1);
  return {
    kind: 'opened',
    view: fleet.view,
    round: { ...round, config: { ...round.config, combination, groups } },
    decision: undefined as never,
    set: {
      groups: Array.from({ length: groups }, (_, group) => ({ group, members: [] })),
      excluded: [],
    },
    sums: Array.from({ length: groups }, (_, group) => ({ group, size: 2, values: largest })),
    cost: { unit: 'request', units: 1, rho: 1, epsilon: 1, delta: 1e-6 },
    hashOf: () => new Uint8Array(32),
  };
}

it.each(['sum', 'median', 'trimmed-mean'] as const)(
  'marks a %s as implausible when its total exceeds safe integers',
  (combination) => {
    const result = publishedResult(allLie(combination, 65));
    expect(result.implausible).toHaveLength(65);
    expect(result.signal.reward_signals).toEqual({});
    expect(result.withheld.length).toBeGreaterThan(0);
  },
);

it('reports discarded groups but stays plausible while a majority remains', () => {
  const audited = allLie('median', 5);
  const empty = new Float64Array(audited.round.dimension);
  const sums = audited.sums.map((sum) => (sum.group < 2 ? sum : { ...sum, values: empty }));
  const result = publishedResult({ ...audited, sums });
  expect(result).not.toHaveProperty('implausible');
  expect(result.robust?.discarded_groups).toHaveLength(2);
});

it('ignores discarded groups when deciding whether everything is withheld', () => {
  const fleet = quietFleet(4, 2, 12);
  const scenario = drawGroups(
    () => new Scenario(fleet, { maxRequestsPerRouter: REQUESTS, groups: 3, combination: 'median' }),
    (groups) => groups.every((group) => group.length >= 2),
  );
  const [[liar]] = inGroups(scenario, fleet.routers);
  const lie = honest(scenario, 20 * REQUESTS).map((value) => -value);
  send(scenario, liar, lie);
  for (const router of fleet.routers) if (router !== liar) send(scenario, router, honest(scenario, 100));
  const result = publishedResult(scenario.finish().audit());
  expect(result.robust?.discarded_groups).toHaveLength(1);
  expect(result.signal.reward_signals['m:a'].total_samples).toBeGreaterThan(0);
  const { state } = fleet.coordinator;
  expect(pastRounds(state, fleet.cluster)).toMatchObject({ ended: scenario.config.round, fruitless: 0 });
});
