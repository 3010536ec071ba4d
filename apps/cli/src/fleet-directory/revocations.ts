/** Records which parties are revoked, and decides whether another copy of the directory has admitted one again. */
import { randomInt } from 'node:crypto';
import { BACKDATED_MS } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex, sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessKeyMessage } from '@secagg/schema/internal/messages/freshness';
import { type FleetDirectory } from './fleet-directory';
import { normaliseSerials } from './own-record';
import { applyReceived } from './received-revocations';
import { addRevoked, readRevocations, type Revocation, updateRevocations } from './revocation-history';

/** A reserved witness is at least this far ahead of the counter, so that another copy is unlikely to use it. */
const WITNESS_DISTANCE = 100_000;
/** The online keys' name in the history. No party can have it, because it contains a space. */
const ONLINE_KEYS = 'online keys';

const drawWitness = (nextSerial: number): number => nextSerial + randomInt(WITNESS_DISTANCE, 2 * WITNESS_DISTANCE);

/** Returns each party's certificate. The roster supplies it if the party's directory was removed. */
export function readParties(directory: FleetDirectory): Map<string, Certificate> {
  const issued = directory.certificates().map(({ certificate }) => certificate);
  return new Map([...directory.onRoster(), ...issued].map((certificate) => [certificate.id, certificate]));
}

export function readOnlineKeySerial(directory: FleetDirectory): number | undefined {
  const delegation = directory.document('freshness-key');
  return delegation && freshnessKeyMessage.decode(delegation.body).serial;
}

/** Returns a function that dates a revocation that is recorded only by serial number. */
function createRevocationDater(directory: FleetDirectory): (certificate: Certificate) => number {
  const signed = directory.document('roster');
  if (!signed) return () => directory.now();
  const { revoked_serials: serials, issued_at_ms: signedAtMs } = rosterMessage.decode(signed.body);
  const revoked = new Set(serials);
  const onRoster = new Map(directory.onRoster().map((certificate) => [certificate.id, certificate]));
  return ({ id, serial, not_before_ms: fromMs }) => {
    // A command was interrupted before it signed the roster.
    if (!revoked.has(serial)) return directory.now();
    // A roster that was imported from an offline authority can already list the replacement.
    const listed = onRoster.get(id);
    const isReplaced = listed && listed.not_before_ms > fromMs && !revoked.has(listed.serial);
    return isReplaced ? listed.not_before_ms + BACKDATED_MS - 1 : signedAtMs;
  };
}

/**
 * Completes the revocations that an earlier release, an interrupted command or another copy's files recorded only by
 * serial number, or only by name. Call it before a revoked certificate or the roster is replaced.
 */
export function completeRevocations(directory: FleetDirectory): void {
  applyReceived(directory, readParties(directory));
  const { revoked_serials: serials, invitations = {}, init_options: options } = directory.record();
  // Only a fleet with options has its invitations in fleet.json, in which another copy's cancellations can arrive.
  const ownInvitations = options ? (directory.ownRecord().invitations ?? {}) : invitations;
  const revoked = new Set(serials);
  const parties = readParties(directory);
  const invited = new Set(Object.values(invitations).flatMap(({ id, state }) => (state === 'cancelled' ? [] : id)));
  updateRevocations(directory.path, (history) => {
    const interrupted: number[] = [];
    let estimateTime: ReturnType<typeof createRevocationDater> | undefined;
    for (const certificate of parties.values()) {
      const { id, serial } = certificate;
      const revocation = history.revoked.get(id);
      const isRecorded = revocation?.serials.includes(serial) && revocation.keys.includes(hex(certificate.public_key));
      if (isRecorded && !revoked.has(serial) && revocation?.witness === serial) interrupted.push(serial);
      if (isRecorded || !revoked.has(serial)) continue;
      estimateTime ??= createRevocationDater(directory);
      addRevoked(history, certificate, estimateTime(certificate));
    }
    if (interrupted.length > 0) directory.revoke(interrupted);
    for (const { id, state } of Object.values(ownInvitations))
      if (state === 'cancelled' && !invited.has(id) && !parties.has(id) && !history.revoked.has(id))
        history.revoked.set(id, { latest_ms: directory.now(), serials: [], keys: [] });
  });
}

/**
 * Records an operator's revocations. A party without a certificate has no serial number that could be its witness, so
 * one is reserved for {@link revokeWitnesses}.
 */
export function recordRevocations(directory: FleetDirectory, ids: readonly string[]): void {
  if (ids.length === 0) return;
  const parties = readParties(directory);
  const record = directory.record();
  const revoked = new Set(record.revoked_serials);
  const nowMs = directory.now();
  updateRevocations(directory.path, (history) => {
    for (const id of ids) {
      const certificate = parties.get(id);
      const origin = history.renewed.get(id)?.find((serial) => revoked.has(serial));
      if (certificate) addRevoked(history, certificate, nowMs);
      const before = history.revoked.get(id) ?? { latest_ms: nowMs, serials: [], keys: [] };
      const witness = before.witness ?? drawWitness(record.next_serial);
      const latestMs = Math.max(before.latest_ms, nowMs);
      history.revoked.set(id, {
        ...before,
        ...(origin && { origin, serials: [...before.serials, origin] }),
        witness,
        latest_ms: latestMs,
        ordered_at_ms: nowMs,
      });
    }
  });
}

/**
 * Records the revocation of an online key. A party can have the same number from another copy or from before a
 * restore, and then receives a new one.
 */
export function revokeOnlineSerial(directory: FleetDirectory, serial: number): void {
  completeRevocations(directory);
  if (!directory.record().revoked_serials.includes(serial))
    directory.reissue([...readParties(directory).values()].filter((certificate) => certificate.serial === serial));
  // The entry identifies the number in later merges, when another key may have been lent.
  updateRevocations(directory.path, ({ revoked }) => {
    const serials = normaliseSerials([...(revoked.get(ONLINE_KEYS)?.serials ?? []), serial]);
    revoked.set(ONLINE_KEYS, { latest_ms: 0, serials, keys: [] });
  });
  directory.revoke([serial]);
}

/**
 * Revokes the reserved witness of each party that has been admitted again. If a roster revoked it earlier, other copies
 * would repeat the number without learning whose invitation was cancelled.
 */
export function revokeWitnesses(directory: FleetDirectory, issued: readonly Certificate[]): void {
  const { revoked: revocations } = readRevocations(directory.path);
  const record = directory.record();
  const revoked = new Set(record.revoked_serials);
  const inUse = new Set([readOnlineKeySerial(directory), ...issued.map(({ serial }) => serial)]);
  const changed: [id: string, Revocation & { witness: number }][] = [];
  let nextSerial = record.next_serial;
  for (const { id, serial } of issued) {
    const revocation = revocations.get(id);
    if (!revocation || revocation.keys.length > 0 || revoked.has(serial)) continue;
    const reserved = revocation.witness;
    if (reserved !== undefined && revoked.has(reserved)) continue;
    const witness = reserved === undefined || inUse.has(reserved) ? drawWitness(nextSerial) : reserved;
    changed.push([id, { ...revocation, witness, serials: [witness] }]);
    nextSerial = Math.max(nextSerial, witness + 1);
  }
  if (changed.length === 0) return;
  updateRevocations(directory.path, (history) => {
    for (const [id, revocation] of changed) history.revoked.set(id, revocation);
  });
  directory.writeRecord({ ...record, next_serial: nextSerial });
  directory.revoke(changed.map(([, { witness }]) => witness));
}

/**
 * Returns true if a published certificate stems from an admission after the revocation. No single condition shows that;
 * see docs/design/adr/0252-revocations-by-name.md.
 * @param admitted the party's unrevoked certificate in this directory, whose key an operator has accepted
 */
export function followsRevocation(
  { id, not_before_ms: fromMs, public_key: key }: Certificate,
  published: FleetView,
  { latest_ms: latestMs, witness, origin, keys }: Revocation,
  admitted: Certificate | undefined,
  nowMs: number,
): boolean {
  const issuedAtMs = fromMs + BACKDATED_MS;
  // A date in the future shows that the two clocks cannot order the events.
  const isInFuture = !admitted && issuedAtMs > nowMs + published.policy.clock_tolerance_ms;
  const isLater = issuedAtMs > latestMs && !isInFuture;
  const isInformed =
    witness !== undefined &&
    published.revoked.has(witness) &&
    published.revoked.has(origin ?? witness) &&
    ![...published.certificates.values()].some((other) => other.serial === witness && other.id !== id);
  const isKeyAllowed = !keys.includes(hex(key)) || (admitted !== undefined && sameBytes(admitted.public_key, key));
  return isLater && isInformed && isKeyAllowed;
}
