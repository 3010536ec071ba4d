/** Tests the three openings of a round across restarts, and on two replicas. */
import { rmSync } from 'node:fs';
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { auditTranscript } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { auditOpening, HttpMember, HttpRouter, operatorRequest } from './support/parties';

const server = TestPostgres.start();
afterAll(() => server?.stop());

const minimum = { routers: 3, requests: 10, measures: { quality: 10 }, hides_counts: true } as const;
const pairs = { models: ['m1'], tasks: ['t1'], maxRequests: 100, minimum };

describe.each([['SQLite', 1], ...(server ? [['PostgreSQL', 2] as const] : [])] as const)('on %s', (_, replicas) => {
  let fleet: CoordinatorFleet;
  let running: TestCoordinator[];
  let members: HttpMember[];
  let serving: Promise<void>[];

  async function start(): Promise<void> {
    const config = fleet.config({}, { keys: ['m1:t1'], maxParticipants: 3 });
    running = await Promise.all(Array.from({ length: replicas }, () => TestCoordinator.start(fleet, config)));
  }

  const stop = () => Promise.all(running.map((each) => each.stop()));

  function readAs(reader: Identity | undefined, { origin: url } = running[0], omitCiphertexts = false) {
    const client = new CoordinatorClient({
      url,
      signRead: reader && createReadSigner(fleet.authority.publicKey, reader),
    });
    return client.presence(fleet.cluster, 1, {}, omitCiphertexts).finally(() => client.close());
  }

  const countOpenings = (): Promise<number> =>
    readAs(fleet.routers[0]).then(
      (transcript) => auditOpening(fleet.authority.publicKey, transcript).completed,
      () => 0,
    );

  async function expectSameAfterRestart(): Promise<void> {
    const before = await readAs(fleet.routers[0]);
    await stop();
    await start();
    for (const replica of running) expect(await readAs(fleet.routers[1], replica)).toEqual(before);
  }

  beforeAll(async () => {
    fleet = new CoordinatorFleet({
      store: replicas > 1 ? server : 'sqlite',
      routers: 5,
      committee: { size: 4, threshold: 2 },
      policy: { privacy_units: ['request'], layout: createSignedLayout({ measures: ['success', 'quality'], pairs }) },
      fleetPolicy: { protocol_versions: [1, 5] },
    });
    await start();
    let turn = 0;
    members = fleet.routers.slice(0, 4).map((identity) => new HttpMember(fleet.view, identity));
    for (const member of members) member.ignores.add('second-answer').add('third-answer');
    serving = members.map((member) => member.serve(() => running[turn++ % replicas].origin));
    await running[0].waitForEpoch();
  });
  afterAll(async () => {
    for (const member of members) member.stop();
    await Promise.all(serving);
    await stop();
    rmSync(fleet.folder, { recursive: true });
  });

  it('serves the first opening once it is complete, but no result', async () => {
    const [{ client }] = running;
    const { cluster } = fleet;
    const open = await client.startRound(
      cluster,
      operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster }),
    );
    expect(roundConfigMessage.decode(open.announcement.body)).toMatchObject({ v: 5, round: 1 });
    await expect(readAs(fleet.routers[0])).rejects.toMatchObject({ code: 'no_decision' });
    for (const identity of fleet.routers.slice(0, 3)) {
      const router = new HttpRouter(fleet.view, identity);
      await router.send(client, open, router.build(open, 10));
    }
    await until(async () => (await countOpenings()) === 1);
    await expect(client.transcript(cluster, 1)).rejects.toMatchObject({ code: 'no_decision' });
    expect(await client.roundStatus(cluster, 1)).toMatchObject({ phase: 'answering' });
  });

  it('serves the same first opening after a restart', expectSameAfterRestart);

  it('replaces it with the second opening, still without a result', async () => {
    for (const member of members.slice(0, -1)) member.ignores.delete('second-answer');
    await until(async () => (await countOpenings()) === 2);
    await expect(running[0].client.transcript(fleet.cluster, 1)).rejects.toMatchObject({ code: 'no_decision' });
  });

  it('serves the same second opening after a restart', expectSameAfterRestart);

  it('rejects every reader without a seat, although the fleet is open', async () => {
    const authority = { id: fleet.routers[0].id, secretKey: fleet.authority.secretKey };
    const impostor = { ...fleet.routers[4], id: fleet.routers[0].id };
    for (const reader of [undefined, fleet.routers[4], fleet.operator, authority, impostor])
      for (const omitCiphertexts of [false, true])
        await expect(readAs(reader, running[0], omitCiphertexts)).rejects.toMatchObject({ code: 'wrong_role' });
  });

  it('omits only the ciphertexts on request', async () => {
    const full = await readAs(fleet.routers[0]);
    expect(full.contributions.map(({ ciphertext }) => ciphertext !== undefined)).toEqual([true, true, true]);
    const contributions = full.contributions.map(({ header }) => ({ header }));
    expect(await readAs(fleet.routers[0], running[0], true)).toEqual({ ...full, contributions });
  });

  it('publishes the shared pair although one member gives no third answer', async () => {
    for (const member of members.slice(1)) member.ignores.clear();
    const [{ client }] = running;
    await until(async () => (await client.roundStatus(fleet.cluster, 1))?.phase === 'published');
    const audited = auditTranscript(fleet.authority.publicKey, await client.transcript(fleet.cluster, 1));
    const { signal, withheld } = publishedResult(audited as OpenedRound);
    expect(signal.reward_signals).toMatchObject({ 'm1:t1': { total_samples: 30 } });
    expect(withheld).toContainEqual({ key: 'm1:general', reason: 'few_routers' });
    expect(withheld).toContainEqual({ key: 'm1:t1', measure: 'quality_score', reason: 'few_suppliers' });
  });
});
