/** Stores which routers each cluster's recent rounds include. Only operators see this, so it is not in the journal. */
import { type RoundAttendance } from '@secagg/coordinator-api/coordinator/replies';
import { type Kysely } from 'kysely';
import { type Tables } from './tables';

export interface RouterHistory {
  readonly router: string;
  /** Whether any recorded round has included the router, even one that is no longer listed. */
  readonly hasContributed: boolean;
  /** One entry for each round of the history, or null if the round did not expect the router. */
  readonly attendance: readonly (RoundAttendance | null)[];
}

/** The known reasons why a finished round lacks routers. */
export interface KnownAbsences {
  readonly round: number;
  readonly declined: readonly string[];
  /** True if the routers that declined or were offline left too few, so that no deadline could have saved the round. */
  readonly wasHopeless: boolean;
}

export interface AttendanceHistory {
  /** The latest published rounds, oldest first. */
  readonly rounds: readonly number[];
  readonly routers: readonly RouterHistory[];
  /** The latest rounds that have such reasons, including aborted rounds. */
  readonly absences?: readonly KnownAbsences[] | undefined;
}

export type UpdateAttendance = (before: AttendanceHistory) => AttendanceHistory;

export const NO_ATTENDANCE: AttendanceHistory = { rounds: [], routers: [] };

const getName = (cluster: string): string => `attendance/${cluster}`;
const encode = (history: AttendanceHistory): Uint8Array => new Uint8Array(Buffer.from(JSON.stringify(history)));
const decode = (body: Uint8Array): AttendanceHistory => JSON.parse(Buffer.from(body).toString()) as AttendanceHistory;

export async function readAttendance(db: Kysely<Tables>, cluster: string): Promise<AttendanceHistory> {
  const row = await db.selectFrom('snapshots').select('body').where('name', '=', getName(cluster)).executeTakeFirst();
  return row ? decode(row.body) : NO_ATTENDANCE;
}

/** Must run in a transaction, which blocks other updates to the cluster's history until it ends. */
export async function updateAttendance(
  transaction: Kysely<Tables>,
  cluster: string,
  update: UpdateAttendance,
): Promise<void> {
  const name = getName(cluster);
  const before = await transaction
    .insertInto('snapshots')
    .values({ name, body: encode(NO_ATTENDANCE) })
    .onConflict((conflict) => conflict.column('name').doUpdateSet({ name }))
    .returning('body')
    .executeTakeFirstOrThrow();
  const body = encode(update(decode(before.body)));
  await transaction.updateTable('snapshots').set({ body }).where('name', '=', name).execute();
}
