/**
 * A reader subtracts the counts of presence in two transcripts, to learn which models the router that missed the second
 * round uses (docs/design/privacy-analysis.md, "A missed round").
 */
import { epsilonToRho } from '@secagg/dp-noise';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { publishedResult } from '../src/core/result/published-result';
import { LocalFleet } from '../src/local/local-fleet';
import { type LocalRouter } from '../src/local/local-router';
import { recommendTerms } from '../src/policy/recommend-terms';
import { now, random, Scenario } from './support/scenario';

const ROUTERS = 6;
const PERIOD_MS = 6 * HOUR_MS;
const CAP = 400;
/** The routers that use each model. The last router is the victim. */
const USERS = { a: [5], b: [0], c: [0, 5], d: [1, 2], e: [0, 1, 2, 3, 4], f: [0, 1, 2, 3, 4, 5], g: [] as number[] };
const VICTIM = ROUTERS - 1;

class SteadyRound extends Scenario {
  override createVector(router: LocalRouter): Float64Array {
    const index = this.fleet.routers.indexOf(router);
    const models = Object.entries(USERS).flatMap(([model, users]) => (users.includes(index) ? model : []));
    const rows = models.flatMap((model) =>
      Array.from({ length: 2 * CAP }, () => ({ model, task: 'general', success: true, latency_s: 1 })),
    );
    return accumulate(this.config.layout, rows).vector;
  }

  /** Reads each model's presence from the published transcript, in requests. */
  readPresence(): number[] {
    const { keys, fields } = this.config.layout;
    const offset = findPresence(fields);
    const [{ values }] = this.audit().sums;
    return keys.map((_, key) => values[key * fields.length + offset] / fields[offset].scale);
  }
}

/** Runs two rounds with the terms of `--owners several`. The victim misses the second. */
function runRounds(isHidden: boolean, minParticipants?: 'all'): SteadyRound[] {
  const terms = recommendTerms({ owners: 'several', nodes: ROUTERS, minParticipants });
  const minimum = { routers: 3, requests: CAP, ...(isHidden && { hides_counts: true as const }) };
  const pairs = { models: Object.keys(USERS), ...terms.pairs, minimum };
  const fleet = new LocalFleet({
    routers: ROUTERS,
    committee: terms.committee,
    random,
    nowMs: now,
    policy: { protocol_versions: terms.policy.protocol_versions },
    cluster: {
      privacy_units: ['request'],
      layout: createSignedLayout({ measures: terms.measures, pairs }),
      periods: { min_ms: PERIOD_MS },
      min_participants_per_group: terms.minParticipants,
      min_assumed_colluders: terms.colluders,
    },
  });
  const privacy = { unit: 'request', rho: epsilonToRho(terms.epsilon, 1e-6), deltaInverse: 1_000_000 } as const;
  return [fleet.routers, fleet.routers.slice(0, VICTIM)].map((routers, i) => {
    const startMs = now + i * PERIOD_MS;
    const plan = { keys: [], privacy, startMs, minParticipantsPerGroup: terms.minParticipants };
    return new SteadyRound(fleet, plan, startMs + PERIOD_MS).contribute(routers).finish();
  });
}

it.each([
  ['only its open pairs if closed counts are hidden', true, ['f']],
  ['its closed pairs too otherwise', false, ['a', 'c', 'f']],
])('reveals of the absent router %s', (_, isHidden, models) => {
  const rounds = runRounds(isHidden);
  for (const round of rounds)
    expect(Object.keys(publishedResult(round.audit()).signal.reward_signals)).toEqual(['e:general', 'f:general']);
  const [before, after] = rounds.map((round) => round.readPresence());
  expect(Object.keys(USERS).filter((_, i) => before[i] - after[i] > CAP / 2)).toEqual(models);
});

it('publishes nothing to subtract if the policy requires all routers', () => {
  expect(runRounds(true, 'all').map(({ round }) => round.phase)).toEqual(['published', 'aborted']);
});
