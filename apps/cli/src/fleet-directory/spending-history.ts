/**
 * Records the facts that limit how much privacy budget a node can have spent.
 *
 * A node that replaces a revoked one may not have its predecessor's ledger. Its invitation therefore states how fast
 * the predecessor could spend, and since when. The new node charges itself the worst case (docs/design/protocol.md,
 * "Replaced nodes").
 *
 * That statement needs two facts that the current documents lack: when each name was first admitted, and the spending
 * terms of earlier policies. Spending terms are the maximum cost of a round, the shortest period, the longest epoch and
 * the clock tolerance. Terms are looser if they let a node spend faster, or date a charge later.
 *
 * The history starts with the first policy that signs its model–task pairs, so only fleets with `--owners` have one.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { BACKDATED_MS } from '@secagg/protocol/internal/core/fleet/enrolment';
import { getLatestChargeDate, limitsSpending } from '@secagg/protocol/internal/core/router/predecessor';
import { sameDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type FleetPolicy, type Signed } from '@secagg/schema';
import { certificateMessage, policyMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import {
  type Predecessor,
  type SpendingTerms,
  spendingTermsSchema,
} from '@secagg/schema/internal/messages/predecessor';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { jsonText, readJson, replaceFile } from '../base/files';

const HISTORY_FILE = 'spending-history.json';

const historySchema = z.strictObject({
  /** When the authority created the history. */
  started_at_ms: z.int(),
  /** The version of the last recorded policy. `superseded` accounts for every earlier version. */
  policy_version: z.int(),
  /** The terms of earlier policies. `until_ms` is the last time at which a node can have accepted them. */
  superseded: z.array(z.strictObject({ terms: spendingTermsSchema, until_ms: z.int() })),
  /** Each party's name, and the time of its first admission in Unix milliseconds. */
  admitted: z.array(z.tuple([z.string(), z.int()])),
});
type History = z.infer<typeof historySchema>;
type SupersededTerms = History['superseded'][number];

const readHistory = (path: string): History | undefined =>
  existsSync(join(path, HISTORY_FILE)) ? historySchema.parse(readJson(join(path, HISTORY_FILE))) : undefined;

const writeHistory = (path: string, history: History): void => replaceFile(join(path, HISTORY_FILE), jsonText(history));

/** Returns the loosest value of each field. */
const findLoosestTerms = (termsList: readonly SpendingTerms[]): SpendingTerms => ({
  max_round_rho_units: Math.max(...termsList.map((terms) => terms.max_round_rho_units)),
  min_period_ms: Math.min(...termsList.map((terms) => terms.min_period_ms)),
  max_epoch_ms: Math.max(...termsList.map((terms) => terms.max_epoch_ms)),
  clock_tolerance_ms: Math.max(...termsList.map((terms) => terms.clock_tolerance_ms)),
});

/**
 * Returns the loosest terms of any cluster in a policy. Every cluster counts, because a node has a single ledger and
 * may have moved between clusters.
 */
const getSpendingTerms = ({ clusters, committee, clock_tolerance_ms }: FleetPolicy): SpendingTerms =>
  findLoosestTerms(
    clusters.map(({ max_round_rho_units, periods }) => ({
      max_round_rho_units,
      min_period_ms: periods?.min_ms ?? 0,
      max_epoch_ms: committee.max_epoch_ms,
      clock_tolerance_ms,
    })),
  );

/**
 * Returns the last time at which a node can accept a policy that the authority replaces now.
 *
 * A malicious coordinator can withhold the new policy, so a node may use the old one until its freshness statement
 * expires. If the policy requires no statement, or if an online key can sign further statements, the node may use the
 * policy until the policy itself expires.
 */
function findLastAcceptanceMs(
  path: string,
  { freshness, not_after_ms: expiresAtMs, clock_tolerance_ms }: FleetPolicy,
  nowMs: number,
): number {
  if (!freshness || existsSync(join(path, 'freshness-key.cbor'))) return expiresAtMs + clock_tolerance_ms;
  return nowMs + freshness.max_age_ms + freshness.grace_ms + clock_tolerance_ms;
}

/**
 * Records the terms of the policy that is about to be replaced. Call it before the new policy is written.
 * @param path the fleet directory
 */
export function recordPolicy(
  path: string,
  currentDocument: Signed | undefined,
  nextDocument: Signed,
  nowMs: number,
): void {
  if (currentDocument && sameDocument(currentDocument, nextDocument)) return;
  const nextPolicy = policyMessage.decode(nextDocument.body);
  const storedHistory = readHistory(path);
  const hasSignedPairs = nextPolicy.clusters.some(({ layout }) => layout?.pairs);
  if (!storedHistory && !hasSignedPairs) return;
  const history = storedHistory ?? { started_at_ms: nowMs, policy_version: 0, superseded: [], admitted: [] };
  const isFirstPolicy = !currentDocument && nextPolicy.version === 1;
  if (isFirstPolicy) return writeHistory(path, { ...history, policy_version: 1 });

  const previousPolicy = currentDocument ? policyMessage.decode(currentDocument.body) : nextPolicy;
  const terms = getSpendingTerms(previousPolicy);
  // The history lacks the versions from before it started, and those that another copy of the directory signed. Such a
  // version may have had no periods, so record a period of 0, which gives no limit on spending.
  const hasUnknownVersions =
    history.policy_version < previousPolicy.version || nextPolicy.version !== previousPolicy.version + 1;
  const superseded = addSuperseded(history.superseded, {
    terms: hasUnknownVersions ? { ...terms, min_period_ms: 0 } : terms,
    until_ms: findLastAcceptanceMs(path, previousPolicy, nowMs),
  });
  writeHistory(path, { ...history, policy_version: nextPolicy.version, superseded });
}

/** Appends an entry. If an earlier entry has equal terms, the two become one entry with the later end time. */
function addSuperseded(entries: readonly SupersededTerms[], added: SupersededTerms): SupersededTerms[] {
  const duplicate = entries.find((entry) => isDeepStrictEqual({ ...entry.terms }, added.terms));
  const untilMs = Math.max(duplicate?.until_ms ?? 0, added.until_ms);
  return [...entries.filter((entry) => entry !== duplicate), { terms: added.terms, until_ms: untilMs }];
}

/**
 * Records the first admission of each name on the new roster. Call it before that roster is written.
 * @param path the fleet directory
 */
export function recordRoster(path: string, currentDocument: Signed | undefined, nextDocument: Signed): void {
  const history = readHistory(path);
  if (!history) return;
  const { version, certificates } = rosterMessage.decode(nextDocument.body);
  const currentVersion = currentDocument ? rosterMessage.decode(currentDocument.body).version : 0;
  // The history has a gap if a roster was skipped, or if terms without a limit may stand for unknown policies.
  const isComplete = version === currentVersion + 1 && history.superseded.every(({ terms }) => limitsSpending(terms));
  // In a complete history, a new name counts from its certificate's issue time. After a gap, the name may have been on
  // an unknown roster, so it counts from the start of the history at the latest.
  const latestAdmissionMs = isComplete ? Infinity : history.started_at_ms;
  const admitted = new Map(history.admitted);
  for (const { body } of certificates) {
    const certificate = certificateMessage.decode(body);
    const issuedAtMs = certificate.not_before_ms + BACKDATED_MS;
    admitted.set(certificate.id, Math.min(admitted.get(certificate.id) ?? latestAdmissionMs, issuedAtMs));
  }
  writeHistory(path, { ...history, admitted: [...admitted] });
}

/** Returns the latest date that a charge under superseded terms can have. */
const getLastChargeMs = ({ terms, until_ms }: SupersededTerms): number => getLatestChargeDate(terms, until_ms);

/** Returns the longest budget window of any cluster. In a policy, 0 days means that the budget never refills. */
const getLongestWindowDays = ({ clusters }: FleetPolicy): number =>
  Math.max(...clusters.map(({ budget_window_days: days }) => (days === 0 ? Infinity : days)));

/** Returns true if no field of `other` is looser than the same field of `terms`. */
const isAtLeastAsLoose = (terms: SpendingTerms, other: SpendingTerms): boolean =>
  isDeepStrictEqual(findLoosestTerms([terms, other]), terms);

/**
 * States what each revoked node can have spent, for the invitation of the node that replaces it.
 * @param path the fleet directory
 * @param policy the active policy
 * @returns no statement for a node if the history is missing or outdated, or if it gives no limit on spending
 */
export function describePredecessors(
  path: string,
  policy: FleetPolicy,
  ids: readonly string[],
  nowMs: number,
): Map<string, Predecessor> {
  const predecessors = new Map<string, Predecessor>();
  const history = ids.length > 0 ? readHistory(path) : undefined;
  if (!history || history.policy_version < policy.version) return predecessors;
  const admitted = new Map(history.admitted);
  for (const id of ids) {
    const predecessor = describePredecessor(history, policy, admitted.get(id) ?? history.started_at_ms, nowMs);
    if (predecessor) predecessors.set(id, predecessor);
  }
  return predecessors;
}

function describePredecessor(
  history: History,
  policy: FleetPolicy,
  admittedMs: number,
  nowMs: number,
): Predecessor | undefined {
  const entriesSinceAdmission = history.superseded.filter((entry) => entry.until_ms >= admittedMs);

  // State the loosest terms of the active policy and of the recent ones. An earlier policy is recent if one of its
  // charges can still be in the budget window. A policy that does not limit spending is left to the next step.
  const windowStartMs = nowMs - (getLongestWindowDays(policy) + 1) * DAY_MS;
  const recentEntries = entriesSinceAdmission.filter(
    (entry) => limitsSpending(entry.terms) && getLastChargeMs(entry) >= windowStartMs,
  );
  const terms = findLoosestTerms([getSpendingTerms(policy), ...recentEntries.map((entry) => entry.terms)]);

  // The remaining policies may be looser than the stated terms. Including them would make the new node assume their
  // faster spending up to the present. Instead, the statement starts when the last of them ended. For the time before,
  // the new node charges its whole budget once, dated `unbounded_until_ms`. That charge expires like any other.
  const looserEntries = entriesSinceAdmission.filter((entry) => !isAtLeastAsLoose(terms, entry.terms));
  const sinceMs = Math.max(admittedMs, ...looserEntries.map((entry) => entry.until_ms));
  // There is no limit if the stated periods are too short, or if a node can still accept one of the looser policies.
  if (!limitsSpending(terms) || sinceMs > nowMs) return undefined;
  const predecessor = { terms, since_ms: sinceMs, stated_at_ms: nowMs };
  if (looserEntries.length === 0) return predecessor;
  return { ...predecessor, unbounded_until_ms: Math.max(...looserEntries.map(getLastChargeMs)) };
}
