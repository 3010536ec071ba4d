/** Measures how long a party's documents last, so that monitors can warn in proportion to that time. */
import { type FreshnessKey, type PartyId } from '@secagg/schema';
import { freshnessOf, type Knowing } from './freshness';

/** The values are in seconds. An item is absent if the party does not have it or does not need it. */
export interface Lifetimes {
  readonly documents: Readonly<Record<string, number>>;
  readonly statementAge?: number;
}

/** Returns the delegated key that has signed the latest freshness statement, if the party relies on that statement. */
export function findOnlineKey({ view, freshness }: Knowing): FreshnessKey | undefined {
  const key = freshness?.key;
  return view.policy.freshness && key && !view.revoked.has(key.serial) ? key : undefined;
}

/** The lifetime of a freshness statement excludes its grace period. */
export function measureLifetimes(known: Knowing, party: PartyId, nowMs: number): Lifetimes {
  const { policy, roster, certificates } = known.view;
  const { issuedAtMs, freshUntilMs } = freshnessOf(known, nowMs);
  const hasStatement = issuedAtMs !== undefined && freshUntilMs !== undefined;
  const certificate = certificates.get(party);
  const key = findOnlineKey(known);
  return {
    documents: {
      policy: (policy.not_after_ms - policy.issued_at_ms) / 1000,
      roster: (roster.not_after_ms - roster.issued_at_ms) / 1000,
      ...(certificate && { certificate: (certificate.not_after_ms - certificate.not_before_ms) / 1000 }),
      ...(hasStatement && { freshness: (freshUntilMs - issuedAtMs) / 1000 }),
      ...(key && { freshness_key: (key.not_after_ms - key.not_before_ms) / 1000 }),
    },
    ...(hasStatement && { statementAge: (nowMs - issuedAtMs) / 1000 }),
  };
}
