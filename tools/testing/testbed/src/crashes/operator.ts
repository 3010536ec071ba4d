/** Operator requests to the coordinator, retried while the coordinator is being killed. */
import { type FleetDocuments } from '@secagg/client';
import {
  type FreshnessProof,
  type RoundConfig,
  type RoundOverrides,
  roundConfigMessage,
  type OpenRound,
  SecaggError,
} from '@secagg/schema';
import { retryUntil, type Fixture } from './fixture';

/** Setting up an epoch needs every member, and members can crash or be unreachable repeatedly. */
const START_LIMIT_MS = 300_000;
/**
 * Problem codes that are temporary when starting a round or an epoch:
 * - `bad_signature`: the operator's key is being rotated.
 * - `round_open`: the round started, the response was lost, and the round is still open.
 * - `stale_round`: the same, but the round has finished.
 */
const TEMPORARY_CODES: readonly string[] = [
  'bad_signature',
  'committee_unavailable',
  'duplicate',
  'policy',
  'round_open',
  'stale_round',
];

export interface StartedRound {
  readonly round: number;
  /** Absent if the response was lost and the round was discovered by polling. */
  readonly open?: OpenRound;
  readonly config?: RoundConfig;
}

/** Starts the next round. If a response is lost but the request took effect, returns that round. */
export async function startRound(fixture: Fixture, overrides?: RoundOverrides): Promise<StartedRound> {
  const { coordinator, fleet } = fixture;
  const request = { action: 'start-round' as const, cluster: fleet.cluster, ...(overrides ? { overrides } : {}) };
  const latest = async (): Promise<number> => (await coordinator.latestRound(fleet.cluster))?.round ?? 0;
  const before = await retryUntil('the latest round', START_LIMIT_MS, latest);
  return retryUntil('a round to start', START_LIMIT_MS, async () => {
    const now = await latest();
    if (now > before) return { round: now };
    try {
      const open = await coordinator.startRound(fleet.cluster, fleet.request(fleet.operator, request));
      const config = roundConfigMessage.decode(open.announcement.body);
      return { round: config.round, open, config };
    } catch (error) {
      if (error instanceof SecaggError && TEMPORARY_CODES.includes(error.code)) return undefined;
      throw error;
    }
  });
}

export const requestEpoch = ({ coordinator, fleet }: Fixture): Promise<unknown> =>
  retryUntil('the coordinator to accept the epoch request', START_LIMIT_MS, () =>
    coordinator.startEpoch(fleet.request(fleet.operator, { action: 'start-epoch' })).then(() => true),
  );

/** Starts a new epoch and waits until it is active. */
export const renewEpoch = (fixture: Fixture): Promise<void> => withNextEpoch(fixture, () => requestEpoch(fixture));

/** Sends the next policy, roster and freshness statement to every process, and waits for an epoch that uses them. */
export const renewFleet = (fixture: Fixture): Promise<void> =>
  withNextEpoch(fixture, async () => {
    const { coordinator, fleet } = fixture;
    const documents = fleet.nextDocuments();
    await retryUntil('the coordinator to accept new fleet documents', START_LIMIT_MS, () =>
      coordinator.putFleet(documents).then(() => true),
    );
    const statement = fleet.statement();
    await retryUntil('the coordinator to accept a freshness statement', START_LIMIT_MS, () =>
      coordinator.putFreshness(statement).then(() => true),
    );
    await Promise.all(fleet.routers.map((id) => sendDocuments(fixture, id, documents, statement)));
  });

/** Applies a change and waits until a different epoch is active. */
async function withNextEpoch({ coordinator }: Fixture, change: () => Promise<unknown>): Promise<void> {
  const current = async () => (await coordinator.currentEpoch()) ?? { body: new Uint8Array() };
  const before = Buffer.from((await retryUntil('the current epoch', START_LIMIT_MS, current)).body);
  await change();
  await retryUntil('a new epoch', START_LIMIT_MS, async () => !before.equals((await current()).body) || undefined);
}

/** Sends documents directly to a node, retrying if the node is down or is killed during the request. */
const sendDocuments = (
  { node }: Fixture,
  id: string,
  documents: FleetDocuments,
  statement: FreshnessProof,
): Promise<boolean> =>
  retryUntil(`${id} to accept new fleet documents`, START_LIMIT_MS, async () => {
    const client = node(id);
    if (!client) return undefined;
    await client.putFleet(documents);
    await client.putFreshness(statement);
    return true;
  });
