/**
 * Tests quarantine on a real coordinator over HTTP, with 12 routers in 6 groups. One router sends random values. The
 * seeds and clock are fixed.
 */
import { type VerifiedRound } from '@secagg/protocol/internal';
import { type OpenRound, SecaggError, type SuspicionReport } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal';
import { uniform } from '@secagg/test-support/random';
import { pino } from 'pino';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { lies, routerTraffic, sampleSignals, unsafeBytes, encodeVector } from './support/malicious-traffic';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';

const QUARANTINE = 3;
const keys = ['m1:t1', 'm1:t2'];
let nowMs = Date.UTC(2026, 0, 1);
const now = () => nowMs;
const createHost = (seed: number) => ({ random: unsafeBytes(uniform(700 + seed)), now });

const fleet = new CoordinatorFleet({
  preset: 'unsigned-layout',
  routers: 12,
  committee: { size: 1, threshold: 1 },
  minParticipants: 1,
  issuedAtMs: nowMs,
  policy: { max_groups: 6, quarantine_rounds: QUARANTINE },
});
const liar = fleet.routers[5].id;
const config = fleet.config(
  {},
  { keys, groups: 6, combination: 'median', maxRequestsPerRouter: 3000, durationMs: 5000 },
);
const logged: { msg: string; [field: string]: unknown }[] = [];
const logger = pino(
  { level: 'warn' },
  { write: (line: string) => void logged.push(JSON.parse(line) as (typeof logged)[number]) },
);
const random = uniform(5);
const traffic = fleet.routers.map(() => routerTraffic(1000, random));
const routers = fleet.routers.map((identity, i) => new HttpRouter(fleet.view, identity, createHost(i + 1)));
/** The only committee member, which keeps running across coordinator restarts. */
const member = new HttpMember(fleet.view, fleet.routers[0], createHost(0));
let running: TestCoordinator;
let serving: Promise<void>;

beforeAll(async () => {
  running = await TestCoordinator.start(fleet, config, { now, logger });
  serving = member.serve(() => running.origin);
  await running.waitForEpoch();
});
afterAll(async () => {
  member.stop();
  await serving;
  await running.stop();
});

const report = (): Promise<SuspicionReport> => running.client.suspicion(fleet.cluster);
const findEntry = ({ routers: entries }: SuspicionReport) => entries.find(({ router }) => router === liar);
const metric = async (name: string): Promise<number> => {
  const text = await (await fetch(`${running.origin}/metrics`)).text();
  return Number(
    text
      .split('\n')
      .find((line) => line.startsWith(`${name} `))
      ?.split(' ')[1],
  );
};

async function announce(): Promise<{ open: OpenRound; number: number }> {
  nowMs += 60_000;
  const open = await running.client.startRound(
    fleet.cluster,
    operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }, nowMs),
  );
  return { open, number: roundConfigMessage.decode(open.announcement.body).round };
}

/** Sends a contribution from every router, and returns the error that the malicious router received, if any. */
async function send(open: OpenRound): Promise<SecaggError | undefined> {
  let refusal: SecaggError | undefined;
  await Promise.all(
    routers.map(async (router, i) => {
      const bytes = router.buildFrom(open, ({ config: { layout } }: VerifiedRound) => {
        const seen = sampleSignals(traffic[i], keys, random);
        return router.identity.id === liar ? lies.garbage(layout, seen, random) : encodeVector(layout, seen);
      });
      try {
        await router.send(running.client, open, bytes);
      } catch (error) {
        if (!(error instanceof SecaggError) || router.identity.id !== liar) throw error;
        refusal = error;
      }
    }),
  );
  return refusal;
}

/** Runs one round, which closes when it is full or at its deadline. */
async function runRound(): Promise<{ number: number; refusal: SecaggError | undefined }> {
  const { open, number } = await announce();
  const refusal = await send(open);
  if (refusal) nowMs += 6000;
  expect(await running.client.roundStatus(fleet.cluster, number, { waitMs: 20_000 })).toMatchObject({
    phase: 'published',
    contributions: refusal ? 11 : 12,
  });
  // The transcript is served only after the round's record and scores are stored.
  await running.client.transcript(fleet.cluster, number);
  return { number, refusal };
}

async function runUntilSuspected(): Promise<number> {
  for (let rounds = 0; rounds < 30; rounds++) {
    const { number, refusal } = await runRound();
    expect(refusal).toBeUndefined();
    if ((await report()).suspects.length > 0) return number;
  }
  throw new Error('no router became a suspect');
}

it("quarantines a suspect for the policy's rounds, then resets its score", async () => {
  const named = await runUntilSuspected();
  expect(named).toBeGreaterThanOrEqual(10);
  const found = await report();
  expect(found).toMatchObject({ suspects: [liar], quarantine_rounds: QUARANTINE, latest_round: named });
  expect(findEntry(found)).toMatchObject({ named_in_round: named, quarantined_until_round: named + QUARANTINE });
  expect(logged.filter(({ msg }) => msg === "a router is suspected of corrupting its groups' results")).toEqual([
    expect.objectContaining({
      level: 40,
      cluster: fleet.cluster,
      router: liar,
      round: named,
      quarantined_until_round: named + QUARANTINE,
    }),
  ]);
  expect(await metric(`federation_routers_quarantined{cluster="${fleet.cluster}"}`)).toBe(1);

  for (let i = 1; i <= QUARANTINE; i++) {
    const { number, refusal } = await runRound();
    expect(refusal).toMatchObject({
      code: 'quarantined',
      details: {
        status: 403,
        party: liar,
        round: number,
        untilRound: named + QUARANTINE,
        notice: expect.any(String) as string,
      },
    });
    // The restart after the first iteration resets the counters.
    expect(await metric('secure_agg_failures_total{reason="quarantined"}')).toBe(i === 1 ? 1 : i - 1);
    // The quarantine survives a restart and lasts until its final round has finished.
    if (i === 1) {
      await running.stop();
      running = await TestCoordinator.start(fleet, config, { now, logger });
    }
    if (i < QUARANTINE) expect(findEntry(await report())).toEqual(findEntry(found));
  }
  expect(findEntry(await report())).toBeUndefined();
  expect(await metric(`federation_routers_quarantined{cluster="${fleet.cluster}"}`)).toBe(0);

  const back = await runRound();
  expect(back).toMatchObject({ number: named + QUARANTINE + 1, refusal: undefined });
  expect(findEntry(await report())).toMatchObject({ rounds: 1, named_in_round: null, quarantined_until_round: null });
  const again = await runUntilSuspected();
  expect(again).toBeGreaterThanOrEqual(named + QUARANTINE + 10);
  expect(findEntry(await report())).toMatchObject({ rounds: again - named - QUARANTINE, named_in_round: again });
});
