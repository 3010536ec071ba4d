/** Recomputes the results of `round result` from transcripts, without trusting the coordinator. */
import { type CoordinatorClient, type PublishedSignal } from '@secagg/client';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { type PublishedResult } from '@secagg/protocol';
import { auditTranscript } from '@secagg/protocol/internal/auditor/audit-round';
import { publishedResult, roundEvidence } from '@secagg/protocol/internal/core/result/published-result';
import { type ClusterHash, type RoundLayout, SecaggError, type Transcript } from '@secagg/schema';
import { omitWatchKeys } from '@secagg/schema/internal/layout/omit-watch-keys';
import { isWithinDays, MAX_POOLED_ROUNDS, type StoredRound } from '@secagg/schema/internal/layout/pool-rounds';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { CommandError, UsageError } from '../base/output';
import { describeImplausible } from './implausible';
import { describeInvalidInput, type EvidenceClient, fetchInvalidInputs, type InvalidInput } from './invalid-inputs';

export interface ResultSource {
  readonly client: Pick<CoordinatorClient, 'transcript' | 'regressions'> & EvidenceClient;
  readonly cluster: ClusterHash;
  /** Returns the trusted authority key for a round's transcript. */
  readonly findKey: (transcript: Transcript, round: number) => Uint8Array;
  readonly warn: (text: string) => void;
}

export interface VerifiedResult {
  readonly result: PublishedResult & Pick<PublishedSignal, 'bounds' | 'latency_of' | 'pair_minimum'>;
  readonly layout: RoundLayout;
  /** The round's deadline. */
  readonly timeMs: number;
  readonly evidence: StoredRound;
  readonly invalidInputs: readonly InvalidInput[];
}

async function verifyTranscript(
  { client, cluster, findKey, warn }: ResultSource,
  round: number,
  transcript: Transcript,
): Promise<VerifiedResult | { readonly abortMessage: string; readonly timeMs: number }> {
  const audited = auditTranscript(findKey(transcript, round), transcript);
  const { config } = audited.round;
  if (config.cluster !== cluster || config.round !== round)
    throw new SecaggError('wrong_config', 'the coordinator returned the transcript of a different round');
  const { body } = audited.decision;
  const invalidInputs = await fetchInvalidInputs(client, audited, (text) => warn(`round ${round}: ${text}`));
  if (audited.kind === 'aborted') {
    const summary = `round ${round} was aborted: ${body.kind === 'abort' ? body.reason : ''}`;
    return {
      abortMessage: [summary, ...invalidInputs.map(describeInvalidInput)].join('; '),
      timeMs: config.deadline_ms,
    };
  }
  const published = publishedResult(audited);
  for (const group of published.implausible ?? []) warn(`round ${round}: ${describeImplausible(group)}`);
  return {
    result: addBounds(omitWatchKeys(published), config.layout),
    layout: config.layout,
    timeMs: config.deadline_ms,
    evidence: roundEvidence(audited, published) ?? { round },
    invalidInputs,
  };
}

/** @throws SecaggError if the transcript is missing or invalid, or if the round was aborted */
export async function fetchResult(source: ResultSource, round: number): Promise<VerifiedResult> {
  const verified = await verifyTranscript(source, round, await source.client.transcript(source.cluster, round));
  if ('abortMessage' in verified) throw new SecaggError('insufficient_participants', verified.abortMessage);
  return verified;
}

/**
 * Yields the retained transcripts up to the round `last`, latest first.
 * @param from the round to begin with, to omit the later ones
 */
async function* fetchTranscripts(
  { client, cluster, warn }: ResultSource,
  last: number,
  from = last,
): AsyncGenerator<[round: number, transcript: Transcript]> {
  for (let round = from; round > 0; round--) {
    const response = await client.transcript(cluster, round).catch((error: unknown) => {
      const code = error instanceof SecaggError ? error.code : undefined;
      if (code === 'not_found' || code === 'no_decision' || (code === 'no_round' && round < last)) return code;
      throw error;
    });
    if (response === 'not_found') return warn(`the transcripts up to round ${round} have expired`);
    if (response === 'no_decision') warn(`round ${round} has no decision`);
    else if (response === 'no_round') {
      // A restored coordinator skips many numbers, so continue with the next listed round.
      const { rounds } = await client.regressions(cluster);
      round = 1 + Math.max(0, ...rounds.filter((other) => other < round));
    } else yield [round, response];
  }
}

/**
 * Returns the latest result before a round that is still in progress.
 * @throws SecaggError `no_decision` if no earlier round has a result
 */
export async function fetchEarlierResult(source: ResultSource, running: number): Promise<VerifiedResult> {
  for await (const [round, transcript] of fetchTranscripts(source, running, running - 1)) {
    const verified = await verifyTranscript(source, round, transcript);
    if (!('abortMessage' in verified)) return verified;
    source.warn(verified.abortMessage);
  }
  throw new SecaggError(
    'no_decision',
    `round ${running} is in progress, and no earlier round has a result; pass --wait-s <n> to wait for it`,
  );
}

/**
 * Returns plausible results, latest first. A warning names each round that it passes over.
 * @param extent the maximum number of results, or the week that ends with the latest one, as the pages show it
 */
export async function fetchResults(
  source: ResultSource,
  last: number,
  extent: number | 'week',
): Promise<VerifiedResult[]> {
  const isWeek = extent === 'week';
  const results: VerifiedResult[] = [];
  for await (const [round, transcript] of fetchTranscripts(source, last)) {
    const verified = await verifyTranscript(source, round, transcript);
    if (isWeek && results.length > 0 && !isWithinDays(7, verified.timeMs, results[0].timeMs)) break;
    if (isWeek && results.length === MAX_POOLED_ROUNDS) {
      source.warn(`pooled only the latest ${MAX_POOLED_ROUNDS} rounds of the week, as the pages do`);
      break;
    }
    if ('abortMessage' in verified) source.warn(verified.abortMessage);
    else if (verified.layout.vector)
      throw new UsageError(`round ${round} is a vector round; omit ${isWeek ? '--week' : '--rounds'}`);
    else if (!verified.result.implausible) results.push(verified);
    if (results.length === extent) return results;
  }
  if (results.length === 0) throw new CommandError(`no round up to round ${last} has a result that can be verified`);
  if (!isWeek) source.warn(`found ${results.length} of the ${extent} requested rounds`);
  return results;
}

/** Returns the values that a node serves for a result, or for the pooled results that start with it. */
export function serveResult({ result, evidence }: VerifiedResult, pooled?: readonly VerifiedResult[]): PublishedSignal {
  // A node serves the same object after it has stored it as JSON, which removes the read-only types.
  return serveSignal(
    result as unknown as PublishedSignal,
    pooled?.map((entry) => entry.evidence),
    evidence,
  );
}
