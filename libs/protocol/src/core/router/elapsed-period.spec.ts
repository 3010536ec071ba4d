/** Tests a router against a coordinator that uses a clock tolerance of a day to shorten periods of 100 s. */
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { now, quietFleet, Scenario } from '../../../test/support/scenario';
import { checkOf } from '../checks/check';
import { findPeriodEnd } from './elapsed-period';
import { routerRole } from './role';
import { MAX_SETTLED_ROUNDS } from './state';

const PERIOD_MS = 100_000;
const SHORTEST_MS = 90_000;
let fleet: ReturnType<typeof quietFleet>;

beforeEach(() => {
  const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 10, proofs: false } });
  fleet = quietFleet(1, 1, 2, {
    policy: { protocol_versions: [1, 4], clock_tolerance_ms: DAY_MS },
    cluster: { privacy_units: ['request'], layout, periods: { min_ms: PERIOD_MS }, max_groups: 1 },
  });
});

const announce = (startMs: number, delayMs = 0) =>
  new Scenario(fleet, { keys: [], startMs }, startMs + PERIOD_MS + delayMs);

/** Returns the check that the round fails at this time of the router's clock. */
function findFailure({ key }: Scenario, clockMs: number): string | undefined {
  try {
    fleet.routers[0].check(fleet.coordinator.open(key), clockMs);
    return undefined;
  } catch (error) {
    return checkOf(error);
  }
}

/** Runs a round, which aborts if only the first router contributes. */
function run(round: Scenario, clockMs: number, routers = fleet.routers): void {
  const { coordinator } = fleet;
  for (const router of routers) {
    const bytes = router.contribution(coordinator, round.key, new Float64Array(round.dimension), clockMs);
    router.send(coordinator, round.key, bytes);
  }
  round.finish();
  fleet.routers[0].settle(coordinator, round.key, clockMs);
}

it('measures the first period from its announced start', () => {
  const round = announce(now);
  expect([SHORTEST_MS - 1, SHORTEST_MS].map((ms) => findFailure(round, now + ms))).toEqual([
    'period.elapsed',
    undefined,
  ]);
});

describe('when a round has claimed its data an hour after its announced time', () => {
  const CLAIM_MS = now + PERIOD_MS + 3_600_000;
  const NEXT_MS = now + PERIOD_MS;
  beforeEach(() => run(announce(now), CLAIM_MS));

  it('measures the next period from that claim', () => {
    const round = announce(NEXT_MS);
    const failures = [SHORTEST_MS - 1, SHORTEST_MS].map((ms) => findFailure(round, CLAIM_MS + ms));
    expect(failures).toEqual(['period.elapsed', undefined]);
  });

  it('joins a retry immediately after an abort', () => {
    run(announce(NEXT_MS), CLAIM_MS + SHORTEST_MS, fleet.routers.slice(0, 1));
    expect(findFailure(announce(NEXT_MS, 20_000), CLAIM_MS + SHORTEST_MS)).toBeUndefined();
  });

  it('remembers the claim after many aborts and a restart', () => {
    for (let retry = 0; retry < MAX_SETTLED_ROUNDS; retry++)
      run(announce(NEXT_MS, retry * 20_000), CLAIM_MS + SHORTEST_MS, fleet.routers.slice(0, 1));
    const role = routerRole(fleet.authority.publicKey);
    const restored = role.restore(decodeCanonical(encodeCanonical(role.snapshot(fleet.routers[0].state))));
    expect([...restored.participations.values()].map(({ outcome }) => outcome)).not.toContain('included');
    expect(findPeriodEnd(restored, PERIOD_MS, NEXT_MS)).toBe(CLAIM_MS + SHORTEST_MS);
  });
});
