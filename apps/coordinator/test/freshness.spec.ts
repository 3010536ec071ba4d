/**
 * Tests a policy that requires freshness statements. The coordinator starts nothing without a valid statement, and
 * serves the latest one.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { signFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { type FreshnessProof, SecaggError } from '@secagg/schema';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { operatorRequest } from './support/parties';

const HOUR_MS = 3_600_000;
const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'taken',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

describe('when the policy requires freshness statements', () => {
  const fleet = new CoordinatorFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    fleetPolicy: { freshness: { max_age_ms: 4 * HOUR_MS, grace_ms: HOUR_MS } },
  });
  const lines: { level: number; msg: string; freshness?: string }[] = [];
  const logger = pino(
    { level: 'info' },
    { write: (line: string) => lines.push(JSON.parse(line) as (typeof lines)[0]) },
  );
  let nowMs = Date.now();
  let running: TestCoordinator;

  const statement = (issuedAtMs = nowMs, documents = fleet.documents): FreshnessProof =>
    signFreshness(fleet.authority, documents, { issuedAtMs, notAfterMs: issuedAtMs + 4 * HOUR_MS });
  const start = async (config = {}) => {
    running = await TestCoordinator.start(fleet, fleet.config(config), { logger, now: () => nowMs });
  };
  const readiness = async () => (await running.client.read('/readyz')).json() as Promise<{ documents: object }>;
  const metric = async () =>
    /^secure_agg_expires_in_seconds\{document="freshness"\} (\S+)$/m.exec(await running.client.readMetrics())?.[1];
  const startEpoch = () =>
    getErrorCode(
      running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }, nowMs), {
        attempts: 1,
      }),
    );
  const told = (text: string) => lines.filter(({ msg }) => msg.includes(text)).length;

  beforeAll(() => start({ autoEpochs: true }));
  afterAll(() => running.stop());

  it('serves requests but starts no epoch without a statement', async () => {
    expect(await running.client.freshness()).toBeUndefined();
    expect(await startEpoch()).toBe('stale_documents');
    expect(await readiness()).toMatchObject({
      status: 503,
      reasons: [{ reason: 'documents_stale' }],
      documents: { freshness: 'missing', policy: 1 },
    });
    expect((await fetch(`${running.origin}/readyz/store`)).status).toBe(200);
    expect(await metric()).toBe('0');
    await until(() => told('no round or epoch can start') === 1);
  });

  it('accepts a statement from any client and serves it', async () => {
    const proof = statement();
    await running.client.putFreshness(proof);
    expect(await running.client.freshness()).toEqual(proof);
    await running.client.putFreshness(proof);
    expect(await readiness()).toMatchObject({ documents: { freshness: 'fresh' } });
    expect(Number(await metric())).toBeGreaterThan(4 * 3600);
    expect(told('are current again')).toBe(1);
    expect(await startEpoch()).toBe('taken');
  });

  it('rejects older, forged and future-dated statements', async () => {
    const known = await running.client.freshness();
    const elsewhere = new CoordinatorFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
    const refusals = [
      statement(nowMs - HOUR_MS),
      statement(nowMs + 2 * HOUR_MS),
      signFreshness(elsewhere.authority, fleet.documents, { issuedAtMs: nowMs + 1, notAfterMs: nowMs + HOUR_MS }),
    ].map((proof) => getErrorCode(running.client.putFreshness(proof)));
    expect(await Promise.all(refusals)).toEqual(['policy', 'policy', 'bad_signature']);
    expect(await running.client.freshness()).toEqual(known);
  });

  it('restores the statement on restart and stops after the grace period', async () => {
    const known = await running.client.freshness();
    await running.stop();
    nowMs += 4.5 * HOUR_MS;
    lines.length = 0;
    await start();
    expect(await running.client.freshness()).toEqual(known);
    expect(await readiness()).toMatchObject({ documents: { freshness: 'grace' } });
    expect(await startEpoch()).toBe('taken');
    nowMs += HOUR_MS;
    expect(await startEpoch()).toBe('stale_documents');
    expect(Number(await metric())).toBeLessThan(0);
    expect(told('no round or epoch can start')).toBe(1);
  });

  it('pauses until it has the documents that the statement names', async () => {
    const later = fleet.sign();
    await running.client.putFreshness(statement(nowMs, later));
    expect(await readiness()).toMatchObject({ documents: { freshness: 'outdated', policy: 1 } });
    expect(await startEpoch()).toBe('stale_documents');
    await running.client.putFleet(later);
    expect(await readiness()).toMatchObject({ documents: { freshness: 'fresh', policy: 2 } });

    await running.stop();
    nowMs += 6 * HOUR_MS;
    writeFileSync(join(fleet.folder, 'freshness.cbor'), freshnessProofMessage.encode(statement()));
    await start({ freshnessFile: 'freshness.cbor' });
    expect(await readiness()).toMatchObject({ documents: { freshness: 'fresh', policy: 2 } });
  });

  describe('when freshnessFile cannot be used', () => {
    async function countWarningsWith(proof: FreshnessProof): Promise<number> {
      await running.stop();
      writeFileSync(join(fleet.folder, 'freshness.cbor'), freshnessProofMessage.encode(proof));
      lines.length = 0;
      await start({ freshnessFile: 'freshness.cbor' });
      return told('ignoring the statement in freshnessFile');
    }

    it.each([
      ['an expired', 5],
      ['an unexpired', 1],
    ])('silently skips %s statement that the database supersedes', async (_kind, ageHours) => {
      const stored = await running.client.freshness();
      expect(await countWarningsWith(statement(nowMs - ageHours * HOUR_MS))).toBe(0);
      expect(await running.client.freshness()).toEqual(stored);
    });

    it('warns if the statement is the latest and has expired', async () => {
      nowMs += 10 * HOUR_MS;
      expect(await countWarningsWith(statement(nowMs - 5 * HOUR_MS))).toBe(1);
    });
  });
});

it('starts epochs without a statement if the policy requires none', async () => {
  const fleet = new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 } });
  const running = await TestCoordinator.start(fleet);
  await running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
  const ready = await (await running.client.read('/readyz')).json();
  expect(ready).toMatchObject({ documents: { freshness: 'not_required', issued_at: null } });
  await running.stop();
});
