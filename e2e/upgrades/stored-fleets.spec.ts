/** Starts today's services on the files that earlier programs have written, and checks that nothing is lost. */
import { type PublishedSignal } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { REMOVED_MODES } from '@secagg/testbed/stored-fleets/names';
import { fetchResponse } from '@secagg/testbed/stored-fleets/responses';
import { StoredFleet } from '../support/stored-fleet';
import { runSecondAuditor } from '../support/transcript-audit';

const UNDECIDED_ROUND = 2;
const STATUS = '/v1/status';
const CHARGES = '/v1/budget/history';

interface StoredStatus {
  readonly observations: { readonly waiting: number; readonly taken: number };
  readonly privacy: { readonly spent_rho: number; readonly open_rho: number };
}

/** A service estimates the uncertainty of a mean latency for each response, and releases differ in their methods. */
function omitLatencyEstimates(result: PublishedSignal): PublishedSignal {
  for (const [pair, details] of Object.entries(result.details)) {
    if (details.latency_withheld) Reflect.deleteProperty(result.signal.reward_signals[pair] ?? {}, 'avg_latency');
    Reflect.deleteProperty(details.standard_errors, 'avg_latency');
    Reflect.deleteProperty(details.latency_intervals ?? {}, 'mean');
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

describe.each(REMOVED_MODES)('the stored fleet %s', (name) => {
  let fleet: StoredFleet;

  const read = (party: string, path: string): Promise<unknown> =>
    party === 'coordinator'
      ? fetchResponse(fleet.url + path, fleet.manifest.token)
      : fetchResponse(fleet.node(party).url + path, fleet.readNodeToken(party));

  async function expectStoredResponses(party: string): Promise<void> {
    const { [STATUS]: _status, ...stored } = fleet.manifest.responses[party];
    const served = await Promise.all(Object.keys(stored).map(async (path) => [path, await read(party, path)]));
    expect(selectSettled(Object.fromEntries(served))).toMatchObject(selectSettled(stored) as object);
  }

  beforeAll(async () => {
    fleet = await StoredFleet.open(name);
    // A node loads its history in the background.
    for (const id of fleet.ids)
      await eventually(`the priors of ${id}`, async () => {
        const priors = await fleet.node(id).client.priors({ kind: 'published' });
        return priors?.pack.rounds.length === 1;
      });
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
});
