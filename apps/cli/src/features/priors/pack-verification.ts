/** Verifies a pack of priors against its rounds' decisions and transcripts. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type LatestRound, type PriorsPack } from '@secagg/client';
import {
  type CataloguedRound,
  checkPack,
  differenceOf,
  missingRounds,
  recomputePriors,
  type RoundSource,
} from '@secagg/priors/internal/pack';
import { SecaggError } from '@secagg/schema';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { type AuditedRound } from '@secagg/protocol';
import { auditTranscript } from '@secagg/protocol/internal/auditor/audit-round';
import { verifyDecisionProof } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { auditFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { publishedResult, roundEvidence } from '@secagg/protocol/internal/core/result/published-result';
import { clusterName, type KeyFinder } from '../../fleet-directory/fleet-lookup';
import { readTranscriptFiles } from '../../verification/transcript-files';
import { type Verdict } from '../../verification/verdict';
import { type Target } from '../../target/target';
import { readPack } from './pack-export';
import { pluralise } from '../../base/output';

interface VerifyOptions {
  readonly authority?: string;
  readonly tokenFile?: string;
  readonly coordinator?: string;
  readonly transcripts?: string;
  readonly roundsOnly?: true;
  readonly anyOptions?: true;
}

const createRoundError = (round: number, what: string): SecaggError =>
  new SecaggError('invalid', `round ${round}: ${what}`, { round });

function checkDecision(findKey: KeyFinder, pack: PriorsPack, round: RoundSource): void {
  if (round.decision === undefined) throw createRoundError(round.round, 'the pack contains no decision for this round');
  const proof = new Uint8Array(Buffer.from(round.decision, 'base64'));
  const decided = verifyDecisionProof(findKey(decisionProofMessage.decode(proof), round.round), proof);
  const { body } = decided.decision;
  const { deadline_ms: deadlineMs, round_time_ms: beganMs } = decided.verified.config;
  if (decided.round !== round.round || decided.cluster !== pack.cluster || decided.fleet !== pack.fleet)
    throw createRoundError(round.round, 'the decision is for another round, cluster or fleet');
  if (body.kind !== 'ready') throw createRoundError(round.round, 'the round was aborted');
  if (deadlineMs !== Date.parse(round.time))
    throw createRoundError(round.round, "the time in the pack differs from the round's deadline");
  // Compare with the start time, because a full round is published before its deadline.
  if (beganMs > Date.parse(pack.made_at))
    throw createRoundError(round.round, `the round began after the pack was made (${pack.made_at})`);
  const routers = body.groups.reduce((sum, { size }) => sum + size, 0);
  if (routers !== round.participants)
    throw createRoundError(
      round.round,
      `the decision has ${routers} routers, but the pack states ${round.participants}`,
    );
}

const createUncheckedError = (why: string): SecaggError =>
  new SecaggError('invalid', `the numbers were not checked: ${why}`);

type Audit = (round: number) => Promise<AuditedRound>;

async function recompute(pack: PriorsPack, audit: Audit): Promise<void> {
  if (pack.priors.some(({ from }) => from === undefined))
    throw createUncheckedError(
      'the pack was made by an older version that computes priors differently; export it again, or pass ' +
        '--rounds-only',
    );
  const rounds: CataloguedRound[] = [];
  for (const source of pack.rounds) {
    const audited = await audit(source.round);
    const evidence = audited.kind === 'opened' ? roundEvidence(audited, publishedResult(audited)) : undefined;
    if (evidence?.cluster !== pack.cluster || evidence.round !== source.round)
      throw createRoundError(source.round, 'the transcript is for another round, or has no usable result');
    if (evidence.isOfUse !== source.of_use || (evidence.epsilon ?? null) !== source.epsilon)
      throw createRoundError(source.round, 'the epsilon or of_use field in the pack differs from the transcript');
    if (source.drawn_epsilon !== evidence.drawnEpsilon)
      throw createRoundError(source.round, 'the drawn_epsilon field in the pack differs from the transcript');
    rounds.push(evidence);
  }
  const priors = recomputePriors(pack, rounds);
  const difference = differenceOf(pack.priors, priors);
  if (difference !== undefined)
    throw new SecaggError('invalid', `${difference} differs from the value recomputed from the rounds`, {
      path: difference,
    });
}

function buildVerdict(
  target: Target,
  pack: PriorsPack,
  isRoundsOnly: boolean,
  latest: LatestRound | undefined,
): Verdict {
  const { kind, fleet, cluster, rounds, priors, options, made_at, expires_at } = pack;
  const first = Math.min(...rounds.map(({ round }) => round));
  const last = Math.max(...rounds.map(({ round }) => round));
  const missing = missingRounds(rounds, Math.max(last, latest?.round ?? 0));
  return {
    text: [
      `${isRoundsOnly ? 'ROUNDS VERIFIED, NUMBERS NOT CHECKED:' : 'VERIFIED'} ${kind} priors of cluster ${clusterName(cluster, target.fleet)} (fleet ${fleet})`,
      `  rounds   ${rounds.length}, ${first} to ${last}, each decided by a quorum of its committee`,
      `  missing  ${missing.length === 0 ? 'none' : formatRanges(missing)}: aborted, not kept, or left out`,
      ...(latest ? [`  latest   ${latest.round} (${latest.phase}), according to the coordinator`] : []),
      `  numbers  ${isRoundsOnly ? `NOT checked: the ${pluralise(priors.length, 'prior')}` : `${priors.length === 1 ? 'the only prior follows' : `all ${priors.length} priors follow`} from the transcripts`}`,
      `  options  ${Object.entries(options)
        .map(([name, value]) => `${name} ${value}`)
        .join(', ')}`,
      `  made     ${made_at}, expires ${expires_at}`,
    ].join('\n'),
    json: {
      kind,
      fleet,
      cluster,
      rounds: rounds.map(({ round }) => round),
      missing,
      latest: latest?.round ?? null,
      recomputed: !isRoundsOnly,
      options,
      made_at,
      expires_at,
    },
  };
}

/** Formats ascending numbers as ranges, such as `1, 3 to 5`. */
function formatRanges(numbers: readonly number[]): string {
  const found: [number, number][] = [];
  for (const number of numbers) {
    const at = found.at(-1);
    if (at && at[1] === number - 1) at[1] = number;
    else found.push([number, number]);
  }
  return found.map(([from, to]) => (from === to ? `${from}` : `${from} to ${to}`)).join(', ');
}

/** Returns a function that loads and audits a round's transcript from the selected source. */
function createAuditor(
  target: Target,
  findKey: KeyFinder,
  { kind, cluster }: PriorsPack,
  { coordinator, transcripts, ...credentials }: VerifyOptions,
): Audit {
  if (kind === 'private')
    throw createUncheckedError(
      "private priors include the gateway's own requests and cannot be recomputed; pass --rounds-only",
    );
  if (coordinator !== undefined)
    return (round) =>
      target.withCoordinator(coordinator, credentials, async (client) => {
        const transcript = await client.transcript(cluster, round);
        return auditTranscript(findKey(transcript, round), transcript);
      });
  if (transcripts === undefined)
    throw createUncheckedError(
      'signatures cover only the rounds; pass --coordinator or --transcripts to recompute the priors, or ' +
        '--rounds-only',
    );
  const found = new Map<number, AuditedRound>();
  for (const name of readdirSync(transcripts)) {
    const { audited } = auditFiles(readTranscriptFiles(join(transcripts, name)));
    const { documents } = audited.view;
    verifyFleet(findKey(documents, audited.round.config.round), documents);
    if (audited.round.config.cluster === cluster) found.set(audited.round.config.round, audited);
  }
  return async (round) => {
    const audited = found.get(round);
    if (!audited) throw createRoundError(round, 'its transcript is not in the directory');
    return audited;
  };
}

export async function verifyPack(
  target: Target,
  file: string,
  options: VerifyOptions,
  warn: (text: string) => void,
): Promise<Verdict> {
  const pack = readPack(file);
  const findKey = target.createKeyFinder(options.authority, warn);
  checkPack(pack, Date.now(), options.anyOptions);
  for (const round of pack.rounds) checkDecision(findKey, pack, round);
  if (!options.roundsOnly) await recompute(pack, createAuditor(target, findKey, pack, options));
  const { coordinator } = options;
  const latest =
    coordinator === undefined
      ? undefined
      : await target.withCoordinator(coordinator, options, (client) => client.latestRound(pack.cluster));
  return buildVerdict(target, pack, options.roundsOnly ?? false, latest);
}
