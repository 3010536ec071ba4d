/** Fails over to a real standby that lacks the last commits of a round, while the coordinators keep running. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { auditTranscript } from '@secagg/protocol';
import { deriveEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { settleAborted } from '@secagg/protocol/internal/core/router/settle';
import { type Decision, type OpenRound, type RoundConfig, SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { CoordinatorFleet } from '../support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';
import { TestCoordinator } from '../support/test-coordinator';

type Stage = 'idle' | 'two receipts' | 'five receipts' | 'checking' | 'voting' | 'answering' | 'published';

export interface Failover {
  readonly replicas: number;
  /** The last stage of the round that the standby receives. */
  readonly standby: Stage;
  /** The stage at which the primary crashes. */
  readonly primary: Stage;
  /** A round that the committee opened during the lost commits stays `aborting` until it is given up. */
  readonly outcome: 'no_round' | 'aborting' | 'aborted' | 'published';
}

const WITHHELD: readonly WorkItem['kind'][] = ['report', 'vote', 'answer'];
const WAIT_LIMIT_MS = 120_000;
const ROUTERS = 6;
const REQUESTS = 3;

/** Repeats a call until the coordinator has a working database and a committee, and has recovered. */
async function retry<T>(call: () => Promise<T>): Promise<T> {
  let result: { value: T } | undefined;
  await until(async () => {
    try {
      result = { value: await call() };
    } catch (error) {
      const isTemporary = error instanceof SecaggError && ['unavailable', 'overloaded', 'expired'].includes(error.code);
      if (!isTemporary) throw error;
    }
    return result !== undefined;
  }, WAIT_LIMIT_MS);
  return (result as { value: T }).value;
}

/** Like a node, continues with its other work if the coordinator asks for an abort and rejects its earlier vote. */
class PersistentMember extends HttpMember {
  protected override async handle(...args: Parameters<HttpMember['handle']>): Promise<void> {
    await super.handle(...args).catch((error: unknown) => {
      if (!(error instanceof SecaggError) || error.code !== 'bad_proposal') throw error;
    });
  }
}

class FailoverFleet {
  readonly files: CoordinatorFleet;
  readonly replicas: TestCoordinator[] = [];
  readonly log: string[] = [];
  readonly routers: HttpRouter[];
  private readonly members: HttpMember[];
  private serving: Promise<void>[] = [];

  constructor(postgres: TestPostgres) {
    const committee = { size: 4, threshold: 2 };
    // The coordinator waits for a minute before it accepts a later mark, so these short rounds have no periods.
    const policy = { periods: undefined };
    this.files = new CoordinatorFleet({
      store: postgres,
      preset: 'recommended-exact',
      routers: ROUTERS,
      committee,
      policy,
    });
    this.files.planOutage();
    const { view, routers } = this.files;
    this.routers = routers.map((identity) => new HttpRouter(view, identity));
    this.members = routers.slice(0, committee.size).map((identity) => new PersistentMember(view, identity));
  }

  get client(): TestCoordinator['client'] {
    return this.replicas[0].client;
  }

  async start(replicas: number): Promise<void> {
    for (let i = 0; i < replicas; i++) await this.addReplica();
    this.serving = this.members.map((member, i) => member.serve(() => this.replicas[i % replicas].origin));
    await this.replicas[0].waitForEpoch();
  }

  async addReplica(): Promise<TestCoordinator> {
    const logger = pino({}, { write: (line) => void this.log.push(line) });
    const replica = await TestCoordinator.start(this.files, this.files.config({ leaseMs: 1000 }), { logger });
    this.replicas.push(replica);
    return replica;
  }

  async stop(): Promise<void> {
    for (const member of this.members) member.stop();
    await Promise.all(this.serving);
    await Promise.all(this.replicas.map((replica) => replica.stop()));
  }

  withhold(kinds: readonly WorkItem['kind'][]): void {
    for (const { ignores } of this.members) {
      ignores.clear();
      for (const kind of kinds) ignores.add(kind);
    }
  }

  /** Drives a round, and pauses at each stage. */
  async *runRound(): AsyncGenerator<[Stage, RoundConfig]> {
    const { cluster, operator } = this.files;
    this.withhold(WITHHELD);
    const createRequest = () => operatorRequest(this.files, operator, { action: 'start-round', cluster });
    const open = await retry(() => this.client.startRoundWith([], cluster, createRequest()));
    const config = roundConfigMessage.decode(open.announcement.body);
    await this.contribute(open, 0, 2);
    yield ['two receipts', config];
    await this.contribute(open, 2, 5);
    yield ['five receipts', config];
    await this.contribute(open, 5, ROUTERS);
    for (const [index, phase] of (['checking', 'voting', 'answering', 'published'] as const).entries()) {
      this.withhold(WITHHELD.slice(index));
      await this.waitForPhase(config.round, phase);
      yield [phase, config];
    }
  }

  async waitForPhase(round: number, phase: string): Promise<void> {
    for (const { client } of this.replicas) {
      const read = (): Promise<string | undefined> =>
        retry(() => client.roundStatus(this.files.cluster, round)).then(
          (status) => status?.phase,
          (error: SecaggError) => error.code,
        );
      await until(async () => (await read()) === phase, WAIT_LIMIT_MS);
    }
  }

  async readEpoch(): Promise<number> {
    const certificate = await retry(() => this.client.currentEpoch());
    return certificate ? deriveEpoch(certificate).body.epoch : 0;
  }

  async expectVerified(round: number): Promise<void> {
    const { authority, cluster } = this.files;
    const audited = auditTranscript(authority.publicKey, await retry(() => this.client.transcript(cluster, round)));
    expect(audited.kind === 'opened' && audited.sums.map(({ size }) => size)).toEqual([ROUTERS]);
    for (const router of this.routers)
      expect(await retry(() => router.settle(this.client, cluster, round))).toMatchObject({
        outcome: 'included',
        receiptNotHonoured: false,
      });
    expect((await retry(() => this.client.signal(cluster)))?.signal).toMatchObject({
      aggregation_round: round,
      reward_signals: { 'm1:t1': { total_samples: ROUTERS * REQUESTS } },
    });
  }

  private async contribute(open: OpenRound, from: number, to: number): Promise<void> {
    for (let i = from; i < to; i++) {
      const bytes = this.routers[i].build(open, REQUESTS);
      await retry(() => this.routers[i].send(this.replicas[i % this.replicas.length].client, open, bytes));
    }
  }
}

export function testFailovers(failovers: readonly Failover[]): void {
  const server = TestPostgres.start();
  if (!server) console.error('PostgreSQL is not installed: skipping the failover tests');
  afterAll(() => server?.stop());

  (server ? describe : describe.skip).each(failovers)(
    'when $replicas replica(s) fall back from $primary to $standby',
    ({ replicas, standby: received, primary: crashed, outcome }) => {
      const postgres = server as TestPostgres;
      let fleet: FailoverFleet;
      let interrupted: RoundConfig;
      let next: RoundConfig;

      beforeAll(async () => {
        fleet = new FailoverFleet(postgres);
        await fleet.start(replicas);
        const standby = postgres.startStandby();
        if (received === 'idle') postgres.disconnectStandby(standby);
        for await (const [stage, config] of fleet.runRound()) {
          interrupted = config;
          if (stage === received) postgres.disconnectStandby(standby);
          if (stage === crashed) break;
        }
        postgres.failOverTo(standby);
        // A request makes each replica check the database, before the committee continues.
        for (const { client } of fleet.replicas) await retry(() => client.currentEpoch());
        fleet.withhold([]);
      });
      afterAll(() => fleet.stop());

      it(`reports the interrupted round as ${outcome}`, async () => {
        await fleet.waitForPhase(interrupted.round, outcome);
        if (outcome === 'published') await fleet.expectVerified(interrupted.round);
        if (outcome !== 'aborted') return;
        const { cluster } = fleet.files;
        const decision = (await retry(() => fleet.client.roundStatus(cluster, interrupted.round)))
          ?.decision as Decision;
        const key = roundKey(cluster, interrupted.round);
        for (const { state } of fleet.routers.filter((router) => router.state.participations.has(key)))
          expect(settleAborted(state, key, decision, Date.now()).events).toMatchObject([{ outcome: 'aborted' }]);
      });

      it('publishes a verified round in a new epoch', async () => {
        await until(async () => (await fleet.readEpoch()) > interrupted.epoch, WAIT_LIMIT_MS);
        for await (const [, config] of fleet.runRound()) next = config;
        await fleet.expectVerified(next.round);
      });

      it('skips the numbers that another replica could have signed', async () => {
        expect(next.round).toBeGreaterThan(interrupted.round + 4096);
        expect(next.epoch).toBeGreaterThan(interrupted.epoch + 4096);
        expect(await fleet.client.evidenceList()).toEqual([]);
      });

      it('recovers once', () =>
        expect(fleet.log.filter((line) => line.includes('this replica has recovered it'))).toHaveLength(1));

      it('leaves a journal from which a replica starts', async () => {
        const { client } = await fleet.addReplica();
        expect(await client.latestRound(fleet.files.cluster)).toMatchObject({ round: next.round, phase: 'published' });
      });
    },
  );
}
