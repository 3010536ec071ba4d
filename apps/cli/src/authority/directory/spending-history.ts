/**
 * Records when each name was first admitted, and the terms of superseded policies. From these, the authority states what
 * a replaced node can have spent (docs/design/protocol.md, "Replaced nodes"). Only fleets with `--owners` have the file.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { sameDocument } from '@secagg/protocol';
import { BACKDATED_MS, getLatestChargeDate, limitsSpending } from '@secagg/protocol/internal';
import { certificateMessage, type FleetPolicy, policyMessage, rosterMessage, type Signed } from '@secagg/schema';
import { DAY_MS, type Predecessor, type SpendingTerms, spendingTermsSchema } from '@secagg/schema/internal';
import { z } from 'zod';
import { jsonText, readJson, replaceFile } from '../../files';

const FILE = 'spending-history.json';

const historySchema = z.strictObject({
  started_at_ms: z.int(),
  /** The history covers every policy before this version. */
  policy_version: z.int(),
  /** Earlier terms, each with the last time at which a node can have accepted them. */
  superseded: z.array(z.strictObject({ terms: spendingTermsSchema, until_ms: z.int() })),
  admitted: z.array(z.tuple([z.string(), z.int()])),
});
type History = z.infer<typeof historySchema>;
type Superseded = History['superseded'][number];

const readHistory = (path: string): History | undefined =>
  existsSync(join(path, FILE)) ? historySchema.parse(readJson(join(path, FILE))) : undefined;

const writeHistory = (path: string, history: History): void => replaceFile(join(path, FILE), jsonText(history));

const findLoosest = (all: readonly SpendingTerms[]): SpendingTerms => ({
  max_round_rho_units: Math.max(...all.map((terms) => terms.max_round_rho_units)),
  min_period_ms: Math.min(...all.map((terms) => terms.min_period_ms)),
  max_epoch_ms: Math.max(...all.map((terms) => terms.max_epoch_ms)),
  clock_tolerance_ms: Math.max(...all.map((terms) => terms.clock_tolerance_ms)),
});

/** Covers every cluster, because a node has one ledger and may have changed its cluster. */
const getTerms = ({ clusters, committee, clock_tolerance_ms }: FleetPolicy): SpendingTerms =>
  findLoosest(
    clusters.map(({ max_round_rho_units, periods }) => ({
      max_round_rho_units,
      min_period_ms: periods?.min_ms ?? 0,
      max_epoch_ms: committee.max_epoch_ms,
      clock_tolerance_ms,
    })),
  );

/** A coordinator can withhold the next policy until this one is stale, and an online key can keep it fresh. */
function findLastUse(
  path: string,
  { freshness, not_after_ms: endMs, clock_tolerance_ms }: FleetPolicy,
  nowMs: number,
): number {
  if (!freshness || existsSync(join(path, 'freshness-key.cbor'))) return endMs + clock_tolerance_ms;
  return nowMs + freshness.max_age_ms + freshness.grace_ms + clock_tolerance_ms;
}

/** Call this before the policy in the directory at `path` is replaced. */
export function recordPolicy(path: string, current: Signed | undefined, signed: Signed, nowMs: number): void {
  if (current && sameDocument(current, signed)) return;
  const next = policyMessage.decode(signed.body);
  const stored = readHistory(path);
  if (!stored && !next.clusters.some(({ layout }) => layout?.pairs)) return;
  const history = stored ?? { started_at_ms: nowMs, policy_version: 0, superseded: [], admitted: [] };
  if (!current && next.version === 1) return writeHistory(path, { ...history, policy_version: 1 });
  const before = current ? policyMessage.decode(current.body) : next;
  // Versions from before an upgrade, or from another copy of the directory, may have had no periods.
  const hasGap = history.policy_version < before.version || next.version !== before.version + 1;
  const terms = { ...getTerms(before), ...(hasGap && { min_period_ms: 0 }) };
  const same = history.superseded.find((entry) => isDeepStrictEqual({ ...entry.terms }, terms));
  const superseded = [
    ...history.superseded.filter((entry) => entry !== same),
    { terms, until_ms: Math.max(same?.until_ms ?? 0, findLastUse(path, before, nowMs)) },
  ];
  writeHistory(path, { ...history, policy_version: next.version, superseded });
}

/** Call this before the roster in the directory at `path` is replaced. */
export function recordRoster(path: string, current: Signed | undefined, signed: Signed): void {
  const history = readHistory(path);
  if (!history) return;
  const { version, certificates } = rosterMessage.decode(signed.body);
  // A name that is new to an incomplete history may have been on an unknown roster.
  const isComplete =
    version === (current ? rosterMessage.decode(current.body).version : 0) + 1 &&
    history.superseded.every(({ terms }) => limitsSpending(terms));
  const admitted = new Map(history.admitted);
  for (const { body } of certificates) {
    const { id, not_before_ms: fromMs } = certificateMessage.decode(body);
    const knownMs = admitted.get(id) ?? (isComplete ? Infinity : history.started_at_ms);
    admitted.set(id, Math.min(knownMs, fromMs + BACKDATED_MS));
  }
  writeHistory(path, { ...history, admitted: [...admitted] });
}

/** Returns the statement for a node that replaces the revoked `id`, or undefined if the history gives no bound. */
export function describePredecessor(
  path: string,
  policy: FleetPolicy,
  id: string,
  nowMs: number,
): Predecessor | undefined {
  const history = readHistory(path);
  if (!history || history.policy_version < policy.version) return undefined;
  const admittedMs = new Map(history.admitted).get(id) ?? history.started_at_ms;
  const earlier = history.superseded.filter(({ until_ms: untilMs }) => untilMs >= admittedMs);
  const windowDays = Math.max(...policy.clusters.map(({ budget_window_days: days }) => days || Infinity));
  const getLastDate = (entry: Superseded): number => getLatestChargeDate(entry.terms, entry.until_ms);
  const recent = earlier.filter(
    (entry) => limitsSpending(entry.terms) && getLastDate(entry) >= nowMs - (windowDays + 1) * DAY_MS,
  );
  const terms = findLoosest([getTerms(policy), ...recent.map((entry) => entry.terms)]);
  // Looser terms that have left the window cost a whole budget in the past, rather than a higher rate forever.
  const unbounded = earlier.filter((entry) => !isDeepStrictEqual(findLoosest([terms, entry.terms]), terms));
  const sinceMs = Math.max(admittedMs, ...unbounded.map((entry) => entry.until_ms));
  if (!limitsSpending(terms) || sinceMs > nowMs) return undefined;
  return {
    terms,
    since_ms: sinceMs,
    stated_at_ms: nowMs,
    ...(unbounded.length > 0 && { unbounded_until_ms: Math.max(...unbounded.map(getLastDate)) }),
  };
}
