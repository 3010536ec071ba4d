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
  const hasSignedPairs = next.clusters.some(({ layout }) => layout?.pairs);
  if (!stored && !hasSignedPairs) return;
  const history = stored ?? { started_at_ms: nowMs, policy_version: 0, superseded: [], admitted: [] };
  const isFirstPolicy = !current && next.version === 1;
  if (isFirstPolicy) return writeHistory(path, { ...history, policy_version: 1 });

  const previous = current ? policyMessage.decode(current.body) : next;
  const terms = getTerms(previous);
  // Versions from before an upgrade, or from another copy of the directory, may have had no periods.
  const hasUnknownVersions = history.policy_version < previous.version || next.version !== previous.version + 1;
  const superseded = addSuperseded(history.superseded, {
    terms: hasUnknownVersions ? { ...terms, min_period_ms: 0 } : terms,
    until_ms: findLastUse(path, previous, nowMs),
  });
  writeHistory(path, { ...history, policy_version: next.version, superseded });
}

/** Appends an entry. It replaces an entry with equal terms, and retains the later of their two end times. */
function addSuperseded(entries: readonly Superseded[], added: Superseded): Superseded[] {
  const replaced = entries.find((entry) => isDeepStrictEqual({ ...entry.terms }, added.terms));
  const untilMs = Math.max(replaced?.until_ms ?? 0, added.until_ms);
  return [...entries.filter((entry) => entry !== replaced), { terms: added.terms, until_ms: untilMs }];
}

/** Call this before the roster in the directory at `path` is replaced. */
export function recordRoster(path: string, current: Signed | undefined, signed: Signed): void {
  const history = readHistory(path);
  if (!history) return;
  const { version, certificates } = rosterMessage.decode(signed.body);
  const currentVersion = current ? rosterMessage.decode(current.body).version : 0;
  const isComplete = version === currentVersion + 1 && history.superseded.every(({ terms }) => limitsSpending(terms));
  // A name that is new to an incomplete history may have been on an unknown roster.
  const newNameMs = isComplete ? Infinity : history.started_at_ms;
  const admitted = new Map(history.admitted);
  for (const { body } of certificates) {
    const certificate = certificateMessage.decode(body);
    const issuedAtMs = certificate.not_before_ms + BACKDATED_MS;
    admitted.set(certificate.id, Math.min(admitted.get(certificate.id) ?? newNameMs, issuedAtMs));
  }
  writeHistory(path, { ...history, admitted: [...admitted] });
}

/** Returns the latest date that a charge under superseded terms can have. */
const getLastChargeMs = ({ terms, until_ms }: Superseded): number => getLatestChargeDate(terms, until_ms);

/** Returns the longest budget window of any cluster. A window of 0 days never ends. */
const getWindowDays = ({ clusters }: FleetPolicy): number =>
  Math.max(...clusters.map(({ budget_window_days: days }) => (days === 0 ? Infinity : days)));

/** Returns true if `terms` are at least as loose as `other` in every field. */
const covers = (terms: SpendingTerms, other: SpendingTerms): boolean =>
  isDeepStrictEqual(findLoosest([terms, other]), terms);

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
  const sinceAdmission = history.superseded.filter((entry) => entry.until_ms >= admittedMs);

  // The stated terms cover the active policy, and each earlier one whose charges can still be in the budget window.
  const windowStartMs = nowMs - (getWindowDays(policy) + 1) * DAY_MS;
  const inWindow = sinceAdmission.filter(
    (entry) => limitsSpending(entry.terms) && getLastChargeMs(entry) >= windowStartMs,
  );
  const terms = findLoosest([getTerms(policy), ...inWindow.map((entry) => entry.terms)]);

  // Any looser terms cost a whole budget in the past, rather than a higher rate forever.
  const uncovered = sinceAdmission.filter((entry) => !covers(terms, entry.terms));
  const sinceMs = Math.max(admittedMs, ...uncovered.map((entry) => entry.until_ms));
  if (!limitsSpending(terms) || sinceMs > nowMs) return undefined;
  const predecessor = { terms, since_ms: sinceMs, stated_at_ms: nowMs };
  if (uncovered.length === 0) return predecessor;
  return { ...predecessor, unbounded_until_ms: Math.max(...uncovered.map(getLastChargeMs)) };
}
