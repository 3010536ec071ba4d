/** Audits a round's transcript, and describes the verdict. */
import { roundUpCost } from '@secagg/dp-noise/internal/round-up';
import { exitCodes, HostFault } from '@secagg/host/faults';
import { type AuditedRound, type PublishedResult } from '@secagg/protocol';
import { auditTranscript } from '@secagg/protocol/internal/auditor/audit-round';
import { falselyAttested } from '@secagg/protocol/internal/accountability/proofs/attested-outcome';
import { auditFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type AttestedOutcome, type ClusterHash, SecaggError, type Transcript } from '@secagg/schema';
import { readAuthorityKey } from '../fleet-directory/fleet-directory';
import { clusterName, type KeyFinder } from '../fleet-directory/fleet-lookup';
import { isUrl } from '../base/parameter-roles';
import { UsageError, pluralise } from '../base/output';
import { parseRoundUrl } from './proof-source';
import { type Credentials } from '../requests/clients';
import { type Target } from '../target/target';
import { describeImplausible } from '../rounds/implausible';
import { resolveRound } from '../rounds/waiting';
import { auditRegressions } from './audit-regressions';
import { readTranscriptFiles } from './transcript-files';
import { type Verdict } from './verdict';

interface AuditOptions extends Credentials {
  readonly authority?: string;
  readonly cluster?: ClusterHash;
  readonly round?: number;
  readonly regressions?: true;
}

/**
 * Returns true if the coordinator reported that no round has finished, as opposed to serving a transcript that lacks
 * votes.
 */
const isRoundPending = (error: unknown): error is SecaggError =>
  error instanceof SecaggError &&
  (error.code === 'no_round' || (error.code === 'no_decision' && error.details.status !== undefined));

interface Verified {
  readonly audited: AuditedRound;
  readonly result?: PublishedResult;
}

const auditServed = (
  target: Target,
  findKey: KeyFinder,
  url: string,
  credentials: Credentials,
  cluster: ClusterHash,
  round?: number,
): Promise<Verified> =>
  target.withCoordinator(url, credentials, async (client) => {
    const number = await resolveRound(client, cluster, round);
    // Request the outcome in the same way as a node that skips the transcript, so that false sums served to nodes are
    // also served to the auditor.
    const attested = await client.outcome(cluster, number);
    const transcript = await client.transcript(cluster, number);
    const audited = auditTranscript(findKey(transcript, number), transcript);
    const { config } = audited.round;
    if (config.cluster !== cluster || config.round !== number)
      throw new SecaggError('wrong_config', 'the coordinator returned the transcript of a different round');
    if (audited.kind !== 'opened') return { audited };
    checkAttested(audited, transcript.sums, attested);
    return { audited, result: publishedResult(audited) };
  });

/**
 * Checks that the attested outcome, which most nodes rely on, matches the transcript.
 * @throws SecaggError `wrong_answer`, naming the members that attested different sums
 */
function checkAttested(audited: OpenedRound, sums: Transcript['sums'], attested: AttestedOutcome | undefined): void {
  const members = attested ? falselyAttested(audited, sums, attested) : [];
  if (members.length > 0)
    throw new SecaggError('wrong_answer', `${members.join(', ')} attested sums that differ from the transcript`, {
      party: members[0],
    });
}

function buildVerdict(target: Target, { audited, result }: Verified, isKeyFromDirectory: boolean): Verdict {
  const { fleet, cluster, round } = audited.round.config;
  const { members } = audited.round.epoch.body;
  const { body, decision } = audited.decision;
  const reason = body.kind === 'abort' ? body.reason : undefined;
  const authority = hex(audited.view.authorityKey);
  const committee = members.map(({ id }) => id);
  const decidedBy = decision.votes.map(({ member }) => members[member].id);
  const lines = [
    `VERIFIED round ${round} of cluster ${clusterName(cluster, target.fleet)} (fleet ${fleet}): ${audited.kind}${reason === undefined ? '' : `, ${reason}`}`,
    '  authority  ' +
      `${authority}${isKeyFromDirectory ? ' (read from the directory; pass --authority to check it)' : ''}`,
    `  committee  ${committee.join(', ')}; decided by ${decidedBy.join(', ')}`,
  ];
  const about = { fleet, cluster, round, outcome: audited.kind, reason, authority, committee, decided_by: decidedBy };
  if (!result) return { json: about, text: lines.join('\n') };
  const { participants, left_out, implausible, privacy, vector } = result;
  const keys = Object.keys(result.signal.reward_signals).length;
  lines.push(`  included   ${participants.length}: ${participants.join(', ')}`);
  if (left_out.length > 0)
    lines.push(`  left out   ${left_out.map(({ router, reason: why }) => `${router} (${why})`).join(', ')}`);
  const content = vector ? `a vector of ${pluralise(vector.length, 'element')}` : pluralise(keys, 'key');
  lines.push(`  signal     ${content}, recomputed from ciphertexts and signed piece sums`);
  for (const group of implausible ?? []) lines.push(`  IMPLAUSIBLE ${describeImplausible(group)}`);
  lines.push(
    privacy.epsilon === null
      ? '  privacy    none: the round has no noise'
      : `  privacy    epsilon ${roundUpCost(privacy.epsilon).toPrecision(4)} at delta ${roundUpCost(privacy.delta ?? 0)} for one ${privacy.unit}`,
  );
  if (privacy.sampling)
    lines.push(
      `  sampling   rate ${privacy.sampling.rate}; epsilon ${roundUpCost(privacy.sampling.drawn_epsilon).toPrecision(4)} ` +
        'for a request that is known to be drawn',
    );
  return { json: { ...about, participants, left_out, keys, vector, implausible, privacy }, text: lines.join('\n') };
}

/** @param where a URL or a transcript's directory; defaults to the fleet's coordinator */
export async function audit(
  target: Target,
  where: string | undefined,
  { authority, regressions, ...options }: AuditOptions,
  warn: (text: string) => void,
): Promise<Verdict> {
  if (where !== undefined && !isUrl(where)) {
    if (regressions) throw new UsageError('--regressions needs a coordinator URL, but got a directory');
    const key = authority === undefined ? undefined : readAuthorityKey(authority);
    return buildVerdict(target, auditFiles(readTranscriptFiles(where), key), key === undefined);
  }
  const { url, cluster = target.onlyCluster(), round } = parseRoundUrl(target.coordinatorUrl(where), options);
  if (regressions && round !== undefined)
    throw new UsageError('--regressions verifies all retained rounds, so omit the round');
  const findKey = target.createKeyFinder(authority, warn);
  try {
    if (regressions)
      return await target.withCoordinator(url, options, (client) =>
        auditRegressions(client, findKey, cluster, target.fleet),
      );
    return buildVerdict(target, await auditServed(target, findKey, url, options, cluster, round), false);
  } catch (error) {
    // No round has finished yet. Use a separate exit code, so that a scheduled audit can distinguish this from an
    // invalid transcript.
    if (options.round === undefined && isRoundPending(error))
      throw new HostFault(exitCodes.unavailable, `there is nothing to audit yet: ${error.message}`);
    throw error;
  }
}
