/** Authorises an online key and signs freshness statements with it. */
import { generateIdentityKey, wipe } from '@secagg/crypto';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { systemRandom } from '@secagg/host/identity-file';
import { lendFreshnessKey, signFreshnessWithKey } from '@secagg/protocol/internal/core/fleet/freshness';
import { hex, sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Signed } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessKeyMessage } from '@secagg/schema/internal/messages/freshness';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { getStatementLifetime, writeStatement } from './documents';
import { readSecret, replaceSecret } from '../../base/files';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { CommandError } from '../../base/output';

/** An online key in a command's output. */
export interface OnlineKeySummary {
  readonly serial: number;
  readonly public_key: string;
  readonly ends_at: string;
  /** The longest lifetime of a statement that the key may sign. */
  readonly max_hours: number;
}

interface LentKey extends OnlineKeySummary {
  /** The files to copy to the machine that will sign the statements. */
  readonly carry: readonly string[];
}

export function readDelegation(directory: FleetDirectory): Signed {
  const key = directory.document('freshness-key');
  if (!key)
    throw new CommandError(`${directory.path} has no freshness-key.cbor; create one with secagg fleet freshness lend`);
  return key;
}

export function describeKey(signed: Signed): OnlineKeySummary {
  const { serial, not_after_ms, max_lifetime_ms, public_key } = freshnessKeyMessage.decode(signed.body);
  return {
    serial,
    public_key: hex(public_key),
    ends_at: new Date(not_after_ms).toISOString(),
    max_hours: max_lifetime_ms / HOUR_MS,
  };
}

export function lend(
  directory: FleetDirectory,
  { publicKey: given, days, maxHours }: { publicKey?: Uint8Array; days: number; maxHours?: number },
): LentKey {
  const authority = directory.authority();
  const record = directory.record();
  const made = given ? undefined : generateIdentityKey(systemRandom);
  const nowMs = directory.now();
  const key = lendFreshnessKey(authority, {
    serial: record.next_serial,
    publicKey: given ?? (made as { publicKey: Uint8Array }).publicKey,
    notBeforeMs: nowMs,
    notAfterMs: nowMs + days * DAY_MS,
    maxLifetimeMs: Math.round(getStatementLifetime(directory, maxHours)),
  });
  // Persist the counter first, so that a serial number is never reused.
  directory.writeRecord({ ...record, next_serial: record.next_serial + 1 });
  if (made) replaceSecret(directory.at('freshness.key'), made.secretKey);
  directory.writeDocument('freshness-key', key);
  wipe(made?.secretKey);
  return {
    ...describeKey(key),
    carry: ['policy.cbor', 'roster.cbor', 'authority.pub', 'freshness-key.cbor', ...(made ? ['freshness.key'] : [])],
  };
}

/** Signs a statement with the online key in `file`. */
export function renewStatement(directory: FleetDirectory, file = directory.at('freshness.key'), hours?: number) {
  const documents = directory.documents();
  const key = readDelegation(directory);
  const { fleet, serial, not_after_ms, max_lifetime_ms, public_key } = freshnessKeyMessage.decode(key.body);
  const ended = (what: string) =>
    new CommandError(`the online key ${what}; authorise a new one with secagg fleet freshness lend`);
  if (rosterMessage.decode(documents.roster.body).revoked_serials.includes(serial)) throw ended('was revoked');
  const secretKey = readSecret(file);
  try {
    if (!sameBytes(identityPublicKey(secretKey), public_key))
      throw new CommandError('the key is not the one that freshness-key.cbor authorises');
    const issuedAtMs = directory.now();
    const lifetimeMs = Math.min(getStatementLifetime(directory, hours), max_lifetime_ms, not_after_ms - issuedAtMs);
    if (lifetimeMs <= 0) throw ended(`has expired (${new Date(not_after_ms).toISOString()})`);
    const terms = { issuedAtMs, notAfterMs: Math.floor(issuedAtMs + lifetimeMs) };
    const proof = signFreshnessWithKey(directory.publicKey(), fleet, { key, secretKey }, documents, terms);
    return { lifetimeMs, statement: writeStatement(directory, proof) };
  } finally {
    wipe(secretKey);
  }
}
