/**
 * Renews whatever is about to expire in a fleet directory. The caller must hold the directory's lock.
 *
 * Certificates are renewed without a request, because a coordinator could otherwise shrink the roster by withholding
 * requests.
 */
import { isRenewalDue } from '@secagg/protocol/internal/core/fleet/enrolment';
import { documentHash } from '@secagg/protocol/internal/core/fleet/freshness';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Freshness, type Roster } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessMessage } from '@secagg/schema/internal/messages/freshness';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import {
  changePolicy,
  getPolicyStart,
  listUnrevoked,
  refreshStatement,
  renewCertificates,
  signNextRoster,
} from './documents';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

/** With the default lifetime of a week, the maintainer signs a statement every day. */
const STATEMENTS_PER_LIFETIME = 7;

const readRoster = (directory: FleetDirectory): Roster => rosterMessage.decode(directory.documents().roster.body);

/** @param publishedVersion the version of another copy's roster that the next one must replace */
export function renewRoster(directory: FleetDirectory, publishedVersion?: number): void {
  const { issued_at_ms: fromMs, not_after_ms: endMs } = readRoster(directory);
  signNextRoster(directory, [], (endMs - fromMs) / DAY_MS, publishedVersion);
}

/** Signs a roster if a certificate or a revocation is missing from the current one, as after an interrupted command. */
export function completeRoster(directory: FleetDirectory): void {
  const listed = new Set(directory.onRoster().map(({ serial }) => serial));
  const revoked = new Set(readRoster(directory).revoked_serials);
  const isComplete =
    directory.certificates().every(({ certificate }) => listed.has(certificate.serial)) &&
    directory.record().revoked_serials.every((serial) => revoked.has(serial));
  if (!isComplete) renewRoster(directory);
}

/**
 * Renews the certificates, the policy and the roster that are due, and returns their names. A certificate needs no
 * request, because the coordinator could otherwise remove a party by withholding its requests.
 */
export function renewDocuments(directory: FleetDirectory): string[] {
  const nowMs = directory.now();
  const due = listUnrevoked(directory).filter((held) => isRenewalDue(held.not_before_ms, held.not_after_ms, nowMs));
  renewCertificates(directory, due);
  const renewed: string[] = due.map(({ id }) => id);
  const fromMs = getPolicyStart(directory);
  const endMs = directory.policy().not_after_ms;
  if (isRenewalDue(fromMs, endMs, nowMs)) {
    changePolicy(directory, directory.authority(), { issued_at_ms: nowMs, not_after_ms: nowMs + endMs - fromMs });
    renewed.push('policy');
  }
  const roster = readRoster(directory);
  if (isRenewalDue(roster.issued_at_ms, roster.not_after_ms, nowMs)) {
    renewRoster(directory);
    renewed.push('roster');
  }
  completeRoster(directory);
  return renewed;
}

export function readStatement(directory: FleetDirectory): Freshness | undefined {
  const proof = directory.freshness();
  return proof && freshnessMessage.decode(proof.statement.body);
}

/** Returns true if the statement confirms the directory's current policy and roster. */
export function confirmsDocuments(directory: FleetDirectory, statement: Freshness): boolean {
  const documents = directory.documents();
  return (['policy', 'roster'] as const).every((name) =>
    statement.documents.some(({ hash }) => sameBytes(hash, documentHash(name, documents[name].body))),
  );
}

/** Signs a freshness statement if the policy requires one and the latest is old or confirms other documents. */
export function renewStatement(directory: FleetDirectory): void {
  const maxAgeMs = directory.policy().freshness?.max_age_ms;
  if (maxAgeMs === undefined) return;
  const statement = readStatement(directory);
  if (statement && confirmsDocuments(directory, statement)) {
    const lifetimeMs = Math.min(maxAgeMs, statement.not_after_ms - statement.issued_at_ms);
    const ageMs = directory.now() - statement.issued_at_ms;
    // A negative age means that the clock has been corrected, and parties reject a statement from the future.
    if (ageMs >= 0 && ageMs < lifetimeMs / STATEMENTS_PER_LIFETIME) return;
  }
  refreshStatement(directory);
}
