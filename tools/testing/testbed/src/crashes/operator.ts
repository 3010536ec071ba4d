/** Operator requests to the coordinator, retried while the coordinator is being killed. */
import { type OpenRound, type RoundConfig, SecaggError } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { type RoundOverrides } from '@secagg/schema/internal/messages/operator';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { retryUntil, type Fixture } from './fixture';

/** Setting up an epoch needs three members, which can crash or be unreachable repeatedly. */
const START_LIMIT_MS = 300_000;
/**
 * Problem codes that are temporary when starting a round or an epoch:
 * - `bad_signature`: the operator's key is being rotated.
 * - `insufficient_participants`: too few nodes are connected for a period.
 * - `round_open`: the round started, the response was lost, and the round is still open.
 * - `stale_round`: the same, but the round has finished.
 */
const TEMPORARY_CODES: readonly string[] = [
  'bad_signature',
  'committee_unavailable',
  'duplicate',
  'insufficient_participants',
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

export const fetchLatestRound = async ({ coordinator, fleet }: Fixture): Promise<number> =>
  (await coordinator.latestRound(fleet.cluster))?.round ?? 0;

/** Waits until an epoch is active, and returns its number. */
export const fetchEpoch = async ({ coordinator }: Fixture, limitMs = START_LIMIT_MS): Promise<number> =>
  epochMessage.decode((await retryUntil('an epoch', limitMs, () => coordinator.currentEpoch())).body).epoch;

/**
 * Starts the next round. If a response is lost but the request took effect, returns that round.
 * @param overrides a function is called before each attempt
 */
export async function startRound(
  fixture: Fixture,
  overrides?: RoundOverrides | (() => Promise<RoundOverrides>),
): Promise<StartedRound> {
  const { coordinator, fleet } = fixture;
  const before = await retryUntil('the latest round', START_LIMIT_MS, () => fetchLatestRound(fixture));
  return retryUntil('a round to start', START_LIMIT_MS, async () => {
    const now = await fetchLatestRound(fixture);
    if (now > before) return { round: now };
    const chosen = typeof overrides === 'function' ? await overrides() : overrides;
    const request = { action: 'start-round' as const, cluster: fleet.cluster, ...(chosen && { overrides: chosen }) };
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

/** Starts a new epoch if faults have left a seat empty, because the coordinator may wait ten minutes to fill it. */
export async function fillCommittee(fixture: Fixture): Promise<void> {
  const { body } = await retryUntil('an epoch', START_LIMIT_MS, () => fixture.coordinator.currentEpoch());
  if (epochMessage.decode(body).members.length < fixture.fleet.members.length) await renewEpoch(fixture);
}

/** Sends the next policy, roster and freshness statement to every process, and waits for an epoch that uses them. */
export const renewFleet = (fixture: Fixture): Promise<void> =>
  withNextEpoch(fixture, async () => {
    const { documents, statement } = await publishDocuments(fixture, [], START_LIMIT_MS);
    const send = (id: string) =>
      retryUntil(`${id} to accept new fleet documents`, START_LIMIT_MS, async () => {
        const client = fixture.node(id);
        await client?.putFleet(documents);
        return client?.putFreshness(statement).then(() => true);
      });
    await Promise.all(fixture.fleet.routers.map(send));
  });

/** Signs the next policy, roster and freshness statement, and sends them to the coordinator. */
export async function publishDocuments({ coordinator, fleet }: Fixture, revokedSerials: number[], limitMs: number) {
  const documents = fleet.nextDocuments(revokedSerials);
  const statement = fleet.statement();
  for (const put of [() => coordinator.putFleet(documents), () => coordinator.putFreshness(statement)])
    await retryUntil('the coordinator to accept documents and their freshness', limitMs, () => put().then(() => true));
  return { documents, statement };
}

/** Applies a change and waits until a different epoch is active. */
async function withNextEpoch({ coordinator }: Fixture, change: () => Promise<unknown>): Promise<void> {
  const current = async () => (await coordinator.currentEpoch()) ?? { body: new Uint8Array() };
  const before = Buffer.from((await retryUntil('the current epoch', START_LIMIT_MS, current)).body);
  await change();
  await retryUntil('a new epoch', START_LIMIT_MS, async () => !before.equals((await current()).body) || undefined);
}
