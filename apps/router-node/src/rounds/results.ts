/** Stores the verified results of rounds, and reports them to the features, the metrics and the log. */
import { type PublishedSignal } from '@secagg/client';
import { failureFields } from '@secagg/host/logs';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type OpenedSums } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult, roundEvidence } from '@secagg/protocol/internal/core/result/published-result';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type AttestedOutcome } from '@secagg/schema';
import { omitWatchKeys } from '@secagg/schema/internal/layout/omit-watch-keys';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { type Logger } from 'pino';
import { assertSecaggError } from '../connection/coordinator-contact';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { type StoredVectorResult } from '../store/router/vector-results';
import { type BudgetGaugeParts, updateBudgetGauges } from './budget';
import { type Exposure } from './exposure';
import { type OutcomeWait } from './outcome-wait';
import { type RoundFeed } from './round-feed';
import { findRouters, type RoundMembers } from './round-members';
import { buildVectorResult } from './vector-rounds';
import { type VectorService } from './vector-service';

export interface Result {
  readonly opened: OpenedSums;
  readonly published: PublishedSignal;
  /** The evidence that this round provides for priors. */
  readonly known: KnownRound | undefined;
  /** The ids of the round's participants, if they are known without a request. */
  readonly routers: readonly string[] | undefined;
  /** Present for a vector round. */
  readonly vector: StoredVectorResult | undefined;
}

interface OwnContribution {
  /** Whether the sums include the contribution that this node has recorded. */
  readonly isOurs: boolean;
  /** Whether the sums include another contribution with this node's signature. */
  readonly isForgotten?: boolean;
}

interface ResultParts extends Pick<Node, 'config' | 'now'> {
  readonly store: RouterStore;
}

export function buildResult(router: ResultParts, opened: OpenedSums, { isOurs, isForgotten }: OwnContribution): Result {
  const { withheld, participants, left_out, ...rest } = publishedResult(opened);
  const published = {
    ...rest,
    vector: rest.vector && { ...rest.vector },
    withheld: [...withheld],
    participants: participants && [...participants],
    left_out: left_out && [...left_out],
    verified_at: new Date(router.now()).toISOString(),
  };
  const evidence = roundEvidence(opened, published);
  const vector = buildVectorResult(router.store, opened, rest, isOurs);
  const absence = isForgotten ? 'other_copy' : left_out?.find((entry) => entry.router === router.config.id)?.reason;
  const known: Result['known'] = evidence && { ...evidence, isOurs, ...(absence && { absence }) };
  return { opened, published, known, routers: findRouters(opened), vector };
}

/** Stores a result. Call this inside the transaction that settles the round. */
export function storeResult(
  now: () => number,
  store: RouterStore,
  { opened, published, known, routers, vector }: Result,
): void {
  const { config } = opened.round;
  store.aggregates.put(config.cluster, config, addBounds(omitWatchKeys(published), config.layout));
  if (known) store.history.put(known, now(), routers);
  if (vector) store.vectorResults.put(config.cluster, vector);
}

export interface AnnouncementParts extends BudgetGaugeParts, Pick<Node, 'log'> {
  readonly exposure: Exposure;
  readonly roundFeed: RoundFeed;
  readonly roundMembers: RoundMembers;
  readonly vectors: VectorService;
}

export function announceResult(
  router: AnnouncementParts,
  { opened, published: { implausible }, known, routers, vector }: Result,
): void {
  const { cluster, round, round_time_ms: announcedMs } = opened.round.config;
  if (known) {
    router.roundMembers.learn(opened, known.isOurs, routers);
    router.roundFeed.learn(known);
    router.exposure.recordResult(
      opened.round.config,
      known.isOurs,
      known.source.kind === 'sums' ? known.source : undefined,
    );
  }
  if (vector) router.vectors.notify();
  if (implausible) {
    router.metrics.roundImplausible(cluster);
    router.log.error(
      { round, implausible },
      'the result of the round is impossible for an honest fleet; keeping the last usable result',
    );
  }
  const participants = opened.sums.reduce((sum, { size }) => sum + size, 0);
  router.metrics.roundVerified(cluster, Math.max(0, router.now() - announcedMs) / 1000, participants);
  updateBudgetGauges(router);
}

/**
 * Waits for the attestations of t committee members, each of which has recomputed the transcript
 * (docs/design/protocol.md, "Attested outcome").
 * @param options.includesTerms whether the outcome must include the announcement
 * @returns undefined if the coordinator provides no outcome
 */
export async function fetchAttested(
  log: Logger,
  wait: OutcomeWait,
  { includesTerms }: { readonly includesTerms: boolean },
  signal: AbortSignal,
): Promise<AttestedOutcome | undefined> {
  try {
    return await wait.pollOutcome(includesTerms, signal);
  } catch (error) {
    assertSecaggError(error, signal);
    log.debug({ round: ofRoundKey(wait.key).round, ...failureFields(error) }, 'no attested outcome');
    return undefined;
  }
}

interface AttemptParts extends Pick<Node, 'log' | 'metrics'> {
  readonly store: RouterStore;
}

/**
 * Tries to settle a round from an attested outcome.
 * @returns the result of `settle`, or false if the outcome is invalid, in which case nothing has changed
 */
export async function tryAttested(
  { store, metrics, log }: AttemptParts,
  key: string,
  signal: AbortSignal,
  settle: () => boolean | Promise<boolean>,
): Promise<boolean> {
  await store.unlocked();
  try {
    return await settle();
  } catch (error) {
    assertSecaggError(error, signal);
    metrics.messageRefused(error.code);
    const fields = { round: ofRoundKey(key).round, ...failureFields(error) };
    log.warn(fields, 'invalid attested outcome; falling back to the full transcript');
    return false;
  }
}

/** Returns true if the full transcript is needed, because only it shows which routers are in a corrupted group. */
export const needsRecord = ({ published: { implausible, robust } }: Result): boolean =>
  implausible !== undefined || (robust?.discarded_groups.length ?? 0) > 0;
