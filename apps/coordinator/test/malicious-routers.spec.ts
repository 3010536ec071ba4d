/**
 * Runs malicious routers against a real coordinator over HTTP for 30 rounds. There are 55 routers in 11 groups that
 * change every round, and 5 of them send arbitrary values. The seeds and clock are fixed, so every run has the same
 * groups, traffic, attacks and noise.
 */
import { epsilonToRho } from '@secagg/dp-noise';
import { type AuditedRound, auditTranscript } from '@secagg/protocol';
import { noRounds, publishedResult, recordRound, suspicionEvent, type VerifiedRound } from '@secagg/protocol/internal';
import { roundConfigMessage } from '@secagg/schema/internal';
import { uniform } from '@secagg/test-support/random';
import { readMemberChanges } from '../src/results/member-changes';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import {
  type Lie,
  lies,
  pooled,
  routerTraffic,
  sampleSignals,
  type Signals,
  unsafeBytes,
  encodeVector,
} from './support/malicious-traffic';
import { HttpRouter, operatorRequest, type UnsafeHost } from './support/parties';

const ROUNDS = 30;
const ROUTERS = 55;
const SEED = 20260101;
const REQUESTS = 2000;
const keys = ['m1:t1', 'm1:t2', 'm2:t1', 'm2:t2'];
const measures = ['success_rate', 'avg_latency', 'total_samples'] as const;

/** The indices of the malicious routers. Each uses a different attack in every round. */
const liars = [7, 18, 29, 40, 51];
const ways: readonly Lie[] = [lies.boasts, lies.wraps, lies.smears, lies.garbage, lies.invents, lies.exceeds];
const selectAttack = (router: number, round: number): Lie | undefined =>
  liars.includes(router) ? ways[(liars.indexOf(router) + round) % ways.length] : undefined;

let nowMs = Date.UTC(2026, 0, 1);
const now = () => nowMs;
const createHost = (seed: number): UnsafeHost => ({ random: unsafeBytes(uniform(SEED + seed)), now });

type Opened = Extract<AuditedRound, { kind: 'opened' }>;
interface Finished {
  readonly audited: Opened;
  /** The true values for the honest routers. */
  readonly truth: Signals;
  /** The suspects that the coordinator reported after this round. */
  readonly suspects: readonly string[];
}

const fleet = new CoordinatorFleet({
  preset: 'unsigned-layout',
  routers: ROUTERS,
  committee: { size: 1, threshold: 1 },
  minParticipants: 1,
  issuedAtMs: nowMs,
  policy: { max_groups: 11 },
});
const getRouterId = (index: number): string => fleet.routers[index].id;
const liarNames = liars.map(getRouterId).sort();
const rounds: Finished[] = [];
let running: TestCoordinator;

const plan = {
  keys,
  groups: 11,
  combination: 'median',
  maxRequestsPerRouter: 3 * REQUESTS,
  privacy: { rho: epsilonToRho(2, 1e-6) },
};

beforeAll(async () => {
  running = await TestCoordinator.start(fleet, fleet.config({}, plan), { now });
  running.startCommittee(1, createHost(0));
  await running.waitForEpoch();
  const random = uniform(SEED);
  const traffic = fleet.routers.map(() => routerTraffic(REQUESTS, random));
  const routers = fleet.routers.map((identity, i) => new HttpRouter(fleet.view, identity, createHost(i + 1)));
  for (let round = 1; round <= ROUNDS; round++)
    rounds.push(
      await runRound(
        round,
        routers,
        traffic.map((of) => sampleSignals(of, keys, random)),
        random,
      ),
    );
});
afterAll(() => running.stop());

async function runRound(
  number: number,
  routers: readonly HttpRouter[],
  seen: readonly Signals[],
  random: () => number,
): Promise<Finished> {
  const { client } = running;
  nowMs += 60_000;
  const open = await client.startRound(
    fleet.cluster,
    operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }, nowMs),
  );
  expect(roundConfigMessage.decode(open.announcement.body).round).toBe(number);
  const bodies = routers.map((router, i) =>
    router.buildFrom(
      open,
      ({ config: { layout } }: VerifiedRound) =>
        selectAttack(i, number)?.(layout, seen[i], random) ?? encodeVector(layout, seen[i]),
    ),
  );
  await Promise.all(routers.map((router, i) => router.send(client, open, bodies[i])));
  expect(await client.roundStatus(fleet.cluster, number, { waitMs: 20_000 })).toMatchObject({
    phase: 'published',
    contributions: ROUTERS,
  });
  const audited = auditTranscript(fleet.authority.publicKey, await client.transcript(fleet.cluster, number));
  if (audited.kind !== 'opened') throw new Error('not opened');
  return {
    audited,
    truth: pooled(seen.filter((_, i) => !liars.includes(i))),
    suspects: (await client.suspicion(fleet.cluster)).suspects,
  };
}

/** Returns the error of every published key and measure, in units of its reported standard error. */
function computeErrors({ audited, truth }: Finished): number[] {
  const { details, participants } = publishedResult(audited);
  return Object.entries(details).flatMap(([key, { unclamped, standard_errors }]) =>
    measures.map((measure) => {
      const expected = truth[key][measure] * (measure === 'total_samples' ? participants.length : 1);
      return (unclamped[measure] - expected) / standard_errors[measure];
    }),
  );
}

const share = (values: readonly number[], test: (value: number) => boolean): number =>
  values.filter(test).length / values.length;
const asSum = ({ audited, ...round }: Finished): Finished => ({
  ...round,
  audited: { ...audited, round: { ...audited.round, config: { ...audited.round.config, combination: 'sum' } } },
});

/**
 * By construction (`combine.ts`), the normalised errors have a variance of at most 1. The largest of 360 standard
 * normal values exceeds 4 in 2% of runs and 3 in 62%. Measured over nine seeds with the attackers included, the
 * variance is 0.25 and the largest of 3216 values is 2.7, because the standard errors also cover the shift that
 * attackers could cause.
 */
describe('combined results', () => {
  it('stays within 4 standard errors of the honest values', () => {
    for (const round of rounds) {
      const errors = computeErrors(round);
      expect(errors).toHaveLength(keys.length * measures.length);
      expect(Math.max(...errors.map(Math.abs))).toBeLessThan(4);
    }
  });

  it('reports standard errors that are neither too small nor too large', () => {
    const errors = rounds.flatMap(computeErrors);
    expect(share(errors, (error) => Math.abs(error) > 3)).toBeLessThanOrEqual(0.003);
    const rootMeanSquare = Math.sqrt(errors.reduce((sum, error) => sum + error ** 2, 0) / errors.length);
    expect(rootMeanSquare).toBeGreaterThan(0.3);
    expect(rootMeanSquare).toBeLessThan(1);
    const ofRates = rounds.flatMap(({ audited }) =>
      Object.values(publishedResult(audited).details).map(({ standard_errors }) => standard_errors.success_rate),
    );
    // The keys' success rates are 0.1 apart. Noise inflates a few standard errors, up to 0.08 over twenty seeds.
    expect(share(ofRates, (error) => error > 0.05)).toBeLessThan(0.05);
    expect(Math.max(...ofRates)).toBeLessThan(0.1);
  });

  it('becomes unusable with a plain sum (negative control)', () => {
    for (const round of rounds.map(asSum)) {
      const usable = computeErrors(round).filter((error) => Math.abs(error) < 30);
      expect(usable.length).toBeLessThan((keys.length * measures.length) / 2);
    }
  });
});

describe('suspicion scores', () => {
  it('identifies exactly the malicious routers within 30 rounds', async () => {
    const report = await running.client.suspicion(fleet.cluster);
    expect([...report.suspects].sort()).toEqual(liarNames);
    expect(report).toMatchObject({
      cluster: fleet.cluster,
      rounds: ROUNDS,
      latest_round: ROUNDS,
      error_probability: 0.01,
      min_rounds: 10,
      quarantine_rounds: 0,
    });
    expect(report.routers.filter(({ named_in_round }) => named_in_round !== null).map(({ router }) => router)).toEqual(
      report.suspects,
    );
    expect(report.routers).toHaveLength(ROUTERS);
    for (const { suspects } of rounds) expect(liarNames).toEqual(expect.arrayContaining([...suspects]));
    expect(rounds[8].suspects).toEqual([]);
    expect(report.routers.every(({ quarantined_until_round }) => quarantined_until_round === null)).toBe(true);
  });

  it('matches the scores recomputed from the transcripts', async () => {
    const terms = { quarantineRounds: 0, isMember: () => true };
    const record = rounds.reduce(
      (before, { audited }) => recordRound(before, suspicionEvent(audited), terms),
      noRounds(),
    );
    const { routers } = await running.client.suspicion(fleet.cluster);
    const reported = routers.map(({ router, rounds: of, flagged_rounds, base_rate, named_in_round }) => [
      router,
      of,
      flagged_rounds,
      base_rate,
      named_in_round,
    ]);
    const computed = Object.entries(record.routers).map(([router, { rounds: of, flagged, expected, namedInRound }]) => [
      router,
      of,
      flagged,
      expected / of,
      namedInRound ?? null,
    ]);
    expect(reported.sort()).toEqual(computed.sort());
  });

  it('exports counts as metrics without naming routers', async () => {
    const text = await (await fetch(`${running.origin}/metrics`)).text();
    expect(text).toContain(`federation_routers_suspected{cluster="${fleet.cluster}"} ${liars.length}\n`);
    expect(text).toContain(`federation_routers_quarantined{cluster="${fleet.cluster}"} 0\n`);
    for (const { id } of fleet.routers) expect(text).not.toContain(`"${id}"`);
  });

  it('survives a restart', async () => {
    const before = await running.client.suspicion(fleet.cluster);
    await running.stop();
    running = await TestCoordinator.start(fleet, fleet.config({}, plan), { now });
    expect(await running.client.suspicion(fleet.cluster)).toEqual(before);
  });

  it('responds with 404 for an unknown cluster', async () => {
    const answer = await fetch(`${running.origin}/v1/clusters/${'ab'.repeat(32)}/suspicion`);
    expect(answer.status).toBe(404);
    expect(await answer.json()).toMatchObject({ code: 'not_found' });
  });
});

it('does not mark the routers of discarded groups as changes of the members', async () => {
  const results = new Map(rounds.map(({ audited }) => [audited.round.key, JSON.stringify(publishedResult(audited))]));
  const store = { signal: async (key: string) => results.get(key) };
  const numbers = rounds.map((_, i) => i + 1);
  expect(await readMemberChanges(store, fleet.cluster, numbers, new AbortController().signal)).toEqual([]);
});
