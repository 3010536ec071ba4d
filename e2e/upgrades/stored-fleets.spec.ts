/** Starts today's services on the files that earlier programs have written, and checks that nothing is lost. */
import { type PublishedSignal } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { readManifest } from '@secagg/testbed/stored-fleets/archive';
import { RELEASED_FLEETS, REMOVED_MODES } from '@secagg/testbed/stored-fleets/names';
import { fetchResponse } from '@secagg/testbed/stored-fleets/responses';
import { type Environment } from '../support/services';
import { StoredDatabases } from '../support/stored-databases';
import { StoredFleet } from '../support/stored-fleet';
import { runSecondAuditor } from '../support/transcript-audit';

jest.setTimeout(300_000);

const UNDECIDED_ROUND = 2;
/** After a skip of the clock, the coordinator waits for each node's next poll. */
const NODE_SETTINGS = { SECAGG_POLL_WAIT_MS: '1000' };
const FALSE_ALARMS = /terms_weakened|candidates_changed|requests_lost|gateway_silent|rounds_failing/;
const STATUS = '/v1/status';
const CHARGES = '/v1/budget/history';

interface StoredStatus {
  readonly observations: { readonly waiting: number; readonly taken: number };
  readonly privacy: { readonly spent_rho: number; readonly open_rho: number };
}

/** A service estimates the uncertainty of latencies for each response, and releases differ in their methods. */
function omitLatencyEstimates(result: PublishedSignal): PublishedSignal {
  for (const [pair, details] of Object.entries(result.details)) {
    if (details.latency_withheld) Reflect.deleteProperty(result.signal.reward_signals[pair] ?? {}, 'avg_latency');
    Reflect.deleteProperty(details.standard_errors, 'avg_latency');
    Reflect.deleteProperty(details, 'latency_intervals');
  }
  return result;
}

/** Omits prose, whose wording may change, and whatever changes if the coordinator aborts the undecided round. */
function selectSettled(response: unknown): unknown {
  const select = (name: string, value: unknown): unknown => {
    if (name === 'protected' || name === 'ledger') return undefined;
    if (name.endsWith('/signal')) return omitLatencyEstimates(value as PublishedSignal);
    if (name !== 'rounds' && name !== 'entries') return value;
    return Array.isArray(value) ? value.filter(({ round }: { round?: number }) => round !== UNDECIDED_ROUND) : value;
  };
  return JSON.parse(JSON.stringify(response), select);
}

const databases = StoredDatabases.start();
afterAll(() => databases?.stop());

const isOnPostgres = (name: string): boolean => name.endsWith('-postgres');

/** The gate opens the latest release on each database, and the oldest, whose data passes through every migration. */
function selectReleases(): string[] {
  const [postgres, sqlite] = [true, false].map((is) => RELEASED_FLEETS.filter((name) => isOnPostgres(name) === is));
  if (process.env.TEST_VERSIONS !== 'latest') return [...sqlite, ...(databases ? postgres : [])];
  return [sqlite[0], ...sqlite.slice(-1), ...(databases ? postgres.slice(0, 1) : [])];
}

describe.each([...selectReleases(), ...REMOVED_MODES])('the stored fleet %s', (name) => {
  const postgres = isOnPostgres(name) ? databases : undefined;
  let fleet: StoredFleet;
  let database: Environment;

  const read = (party: string, path: string): Promise<unknown> =>
    party === 'coordinator'
      ? fetchResponse(fleet.url + path, fleet.manifest.token)
      : fetchResponse(fleet.node(party).url + path, fleet.readNodeToken(party));

  async function expectStoredResponses(party: string): Promise<void> {
    const { [STATUS]: _status, ...stored } = fleet.manifest.responses[party];
    const served = await Promise.all(Object.keys(stored).map(async (path) => [path, await read(party, path)]));
    expect(selectSettled(Object.fromEntries(served))).toMatchObject(selectSettled(stored) as object);
  }

  /** A node loads and extends its history in the background, and then recomputes its priors. */
  async function waitForHistory(rounds: number): Promise<void> {
    for (const id of fleet.ids)
      await eventually(`${rounds} rounds in the priors of ${id}`, async () => {
        const priors = await fleet.node(id).client.priors({ kind: 'published' });
        return priors?.pack.rounds.length === rounds;
      });
  }

  beforeAll(async () => {
    fleet = await StoredFleet.unpack(name);
    database = postgres ? { DATABASE_URL: postgres.load(fleet) } : {};
    await fleet.startCoordinator(database);
    await Promise.all(fleet.ids.map((id) => fleet.startNode(id, NODE_SETTINGS)));
    await waitForHistory(1);
  });
  afterAll(() => fleet?.close());

  it("serves the coordinator's documents, rounds and result", () => expectStoredResponses('coordinator'));

  it("serves each node's result, history and charges", async () => {
    for (const id of fleet.ids) await expectStoredResponses(id);
  });

  it("retains each node's unpublished requests", async () => {
    const count = (status: unknown): number => {
      const { waiting, taken } = (status as StoredStatus).observations;
      return waiting + taken;
    };
    for (const id of fleet.ids) {
      const stored = count(fleet.manifest.responses[id][STATUS]);
      expect(stored).toBeGreaterThan(0);
      expect(count(await read(id, STATUS))).toBe(stored);
    }
  });

  it("retains each node's spending, and its charge for the undecided round", async () => {
    const getSettledRho = (status: unknown): number => {
      const { spent_rho, open_rho } = (status as StoredStatus).privacy;
      return spent_rho - open_rho;
    };
    const charge = expect.objectContaining({ round: UNDECIDED_ROUND, kind: 'charged' });
    for (const id of fleet.ids) {
      expect(getSettledRho(await read(id, STATUS))).toBeCloseTo(getSettledRho(fleet.manifest.responses[id][STATUS]), 9);
      expect(await read(id, CHARGES)).toMatchObject({ entries: expect.arrayContaining([charge]) });
    }
  });

  it('passes `secagg audit`', async () => {
    expect(await fleet.run('audit --round 1')).toMatchObject({ status: 0, out: expect.stringMatching(/^VERIFIED/) });
  });

  it('passes the second auditor', async () => {
    // The specification omits the flagging rule of robust groups, so that auditor stops after their sums.
    const verdict = name === 'robust-groups' ? 'the sums are correct' : `OK: round 1, ${fleet.ids.length} routers`;
    expect(await runSecondAuditor(fleet, 1)).toContain(verdict);
  });

  // A pack without any value cannot be verified, and this fleet's round withholds all of them.
  if (name !== 'unit-router')
    it('verifies the exported priors', async () => {
      // The first release computed priors with a model that no later release has, so only its rounds can be verified.
      const recomputed = !name.startsWith('0.1.0');
      const source = recomputed ? `--coordinator ${fleet.url}` : '--rounds-only';
      const verdict = await fleet.operate(`priors verify pack.json --authority fleet/authority.pub ${source}`);
      expect(verdict).toMatchObject({ recomputed });
    });

  if (readManifest(name).options.includes('--owners'))
    describe('when the fleet continues', () => {
      /** A coordinator treats a loaded dump as a restored backup, so it aborts the undecided round. */
      const published = postgres ? [1] : [1, UNDECIDED_ROUND];

      // The schedule would compete with the test for the next round.
      beforeAll(async () => {
        await fleet.coordinator?.stop();
        fleet.configure({ durationMs: HELD_ROUND_MS, trigger: { kind: 'manual' } });
        await fleet.startCoordinator(database);
        await fleet.waitForNodes();
      });

      if (!postgres) {
        it('gives no member a false alarm', async () => {
          for (const id of fleet.ids) expect(JSON.stringify((await fleet.status(id)).due)).not.toMatch(FALSE_ALARMS);
        });

        it('publishes the undecided round', async () => {
          const round = await fleet.waitForRound(UNDECIDED_ROUND - 1);
          await round.close();
          expect(await round.waitForOutcome()).toMatchObject({ phase: 'published', contributions: fleet.ids.length });
        });
      }

      it('publishes the remaining requests in a new round', async () => {
        for (const id of fleet.ids) await fleet.waitUntilSettled(id, UNDECIDED_ROUND);
        await fleet.waitForNodes();
        const round = await fleet.runRound();
        published.push(round);
        for (const id of fleet.ids) {
          const { waiting, taken } = (fleet.manifest.responses[id][STATUS] as StoredStatus).observations;
          const observations = waiting + (postgres ? taken : 0);
          const participation = expect.objectContaining({ round, state: 'included', observations });
          expect((await fleet.status(id)).participations).toContainEqual(participation);
        }
      });

      it('pools the new rounds with the stored one', async () => {
        await waitForHistory(published.length);
        const pooled = { rounds: published.toReversed() };
        expect(await read(fleet.ids[0], '/v1/signal?rounds=10')).toMatchObject({ pooled });
        const report = await read('coordinator', `/v1/clusters/${fleet.cluster}/regressions`);
        expect(report).toMatchObject({ rounds: published, unavailable_rounds: [] });
        expect(await read(fleet.ids[0], '/v1/regressions')).toEqual(report);
      });

      if (name === '0.18.0')
        describe('after `fleet upgrade` has added the minimum per measure', () => {
          const PAIR = 'm:chat';
          const REQUESTS = 1000;
          const readPooled = async () => (await read(fleet.ids[0], '/v1/signal?rounds=10')) as PublishedSignal;
          const readResults = (rounds: readonly number[]) =>
            Promise.all(rounds.map((round) => fleet.readResult(round)));
          let earlier: { rounds: number[]; results: PublishedSignal[]; pooled: PublishedSignal };

          /** Publishes a round in which every node reports scores, and this many nodes report a cost. */
          async function publish(payers: number): Promise<void> {
            for (const [i, id] of fleet.ids.entries()) {
              const cost = i < payers && { cost_usd: 0.011, tokens: 1000 };
              const row = { ...fleet.manifest.pair, success: true, latency_s: 1, quality: 0.75, ...cost };
              await fleet.node(id).client.postObservations(new Array(REQUESTS).fill(row));
            }
            published.push(await fleet.runRound());
            await waitForHistory(published.length);
          }

          beforeAll(async () => {
            await publish(fleet.ids.length);
            earlier = { rounds: [...published], results: await readResults(published), pooled: await readPooled() };
            expect(fleet.directory.policy().clusters[0].layout?.pairs?.minimum).not.toHaveProperty('measures');
            await fleet.operate('fleet upgrade');
            await fleet.waitForPolicy(fleet.ids);
            // The command also adds carried totals, which need each owner's consent.
            await fleet.acceptPolicy();
            await publish(1);
          });

          it("leaves one node's cost encrypted", async () => {
            const [{ withheld }] = await readResults(published.slice(-1));
            expect(withheld).toContainEqual({ key: PAIR, measure: 'cost_efficiency', reason: 'few_suppliers' });
            expect(await runSecondAuditor(fleet, published[published.length - 1])).toContain('OK');
          });

          it('retains every stored result', async () => {
            expect(await readResults(earlier.rounds)).toEqual(earlier.results);
          });

          it('pools the rounds from before and after the upgrade', async () => {
            const { pooled, details } = await readPooled();
            const [before, after] = [earlier.pooled.details[PAIR], details[PAIR]];
            expect(pooled?.rounds).toEqual(published.toReversed());
            const added = after.unclamped.total_samples - before.unclamped.total_samples;
            expect(Math.abs(added - fleet.ids.length * REQUESTS)).toBeLessThan(6 * after.standard_errors.total_samples);
            expect(after.standard_errors.quality_score).toBeLessThan(Number(before.standard_errors.quality_score));
            // The closed cost adds neither zeros nor noise.
            expect(Number(after.unclamped.cost_efficiency) / Number(before.unclamped.cost_efficiency)).toBeCloseTo(
              1,
              6,
            );
          });

          it('gives no member a false alarm', async () => {
            for (const id of fleet.ids) expect(JSON.stringify((await fleet.status(id)).due)).not.toMatch(FALSE_ALARMS);
          });
        });
    });

  describe('when its databases are lost', () => {
    it("restores the coordinator's backup", async () => {
      for (const id of fleet.ids) await fleet.stopNode(id);
      await fleet.coordinator?.stop();
      const restored: Environment = postgres
        ? { DATABASE_URL: postgres.create() }
        : { SECAGG_DATA_DIR: fleet.at('restored') };
      await fleet.restore('coordinator.backup', restored);
      await fleet.startCoordinator(restored);
      const transcript = `/v1/clusters/${fleet.cluster}/rounds/1/transcript`;
      expect(await read('coordinator', transcript)).toBe(fleet.manifest.responses.coordinator[transcript]);
    });

    it("restores a node's backup", async () => {
      const [id] = fleet.ids;
      const restored = { SECAGG_DATA_DIR: fleet.at('restored-node') };
      await fleet.restore('node.backup', restored);
      await fleet.startNode(id, restored);
      const { entries } = fleet.manifest.responses[id][CHARGES] as { entries: unknown[] };
      const stored = entries.map((entry) => expect.objectContaining(entry));
      expect(await read(id, CHARGES)).toMatchObject({ entries: expect.arrayContaining(stored) });
    });
  });
});
