/** Recomputes a cluster's regressions from the transcripts, and compares them with the coordinator's report. */
import { type CoordinatorClient } from '@secagg/client';
import { auditTranscript } from '@secagg/protocol/internal/auditor/audit-round';
import { publishedResult, roundEvidence } from '@secagg/protocol/internal/core/result/published-result';
import { describeRegression } from '@secagg/regressions/describe';
import { describeDetection } from '@secagg/regressions/describe-limits';
import { summariseWithinLimit } from '@secagg/regressions/follower';
import { buildRegressionReport } from '@secagg/regressions/report';
import { type RoundSummary } from '@secagg/regressions/summary';
import { trackRegressions } from '@secagg/regressions/track';
import { SecaggError } from '@secagg/schema';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { clusterName, type KeyFinder } from '../fleet-directory/fleet-lookup';
import { type Verdict } from './verdict';

type Client = Pick<CoordinatorClient, 'regressions' | 'transcript'>;

/** @throws SecaggError if a transcript is invalid, or if the regressions differ */
export async function auditRegressions(
  client: Client,
  findKey: KeyFinder,
  cluster: string,
  fleet: FleetDirectory,
): Promise<Verdict> {
  const served = await client.regressions(cluster);
  if (served.rounds.length === 0) throw new SecaggError('no_round', 'no round has published model–task pairs');
  const { summaries, expiredRound } = await auditRounds(client, findKey, cluster, served.rounds);
  const expiry = expiredRound === undefined ? '' : `; the transcripts up to round ${expiredRound} have expired`;
  const report = verifyReport(summaries, served, expiry);
  const lines = [
    `VERIFIED regressions of cluster ${clusterName(cluster, fleet)} (transcripts: ${summaries.length}${expiry})`,
    ...listFindings(report),
    describeDetection(report),
  ];
  const rounds = summaries.map(({ round }) => round);
  return { text: lines.join('\n  '), json: { cluster, rounds, expired_round: expiredRound ?? null, report } };
}

/**
 * Returns the report that follows from the rounds.
 * @throws SecaggError if the served report has other findings
 */
export function verifyReport(summaries: RoundSummary[], given: RegressionReport, expiry = ''): RegressionReport {
  // A change of the members is only a hint, which depends on the service's retention and release.
  const served = {
    ...given,
    regressions: given.regressions.map((entry) => ({ ...entry, members_changed: undefined })),
  };
  const state = trackRegressions(summaries);
  const report = buildRegressionReport(summaries, state);
  // If a release before 0.8.0 raised an alarm, the coordinator reports the start of the alarm's window.
  const episodes = state.episodes.map((episode) => ({ ...episode, estimate: undefined }));
  const sentences = new Set(served.regressions.map(describeFinding));
  const regressions = buildRegressionReport(summaries, { ...state, episodes }).regressions.map((earlier, i) =>
    sentences.has(describeFinding(earlier)) ? earlier : report.regressions[i],
  );
  const [expected, actual] = [{ ...report, regressions }, served].map((entry) => listFindings(entry, describeFinding));
  if (expected.join() === actual.join()) return report;
  throw new SecaggError(
    'invalid',
    `the transcripts show "${expected.join(' ')}", but the coordinator reports "${actual.join(' ')}"${expiry}`,
  );
}

/** Omits the mark of clipping, which the summaries that an earlier release stored cannot show. */
const describeFinding: typeof describeRegression = (regression) =>
  describeRegression({ ...regression, clipped: false });

/** The sentences contain rounded numbers, so the last bits of another JavaScript engine do not matter. */
const listFindings = ({ regressions, baseline, latest }: RegressionReport, describe = describeRegression): string[] => [
  `Rounds used: ${baseline.rounds}${latest ? `, up to round ${latest.round}` : ''}.`,
  ...(regressions.length === 0 ? ['No regression was found.'] : regressions.map(describe).sort()),
];

/** Audits every retained transcript up to the latest listed round, including those that the coordinator did not list. */
async function auditRounds(
  client: Client,
  findKey: KeyFinder,
  cluster: string,
  listed: readonly number[],
): Promise<{ summaries: RoundSummary[]; expiredRound?: number }> {
  const summaries: RoundSummary[] = [];
  for (let round = Math.max(...listed); round > 0; round--) {
    const transcript = await client.transcript(cluster, round).catch((error: unknown) => {
      const code = error instanceof SecaggError ? error.code : undefined;
      if (code === 'not_found' || code === 'no_round' || code === 'no_decision') return code;
      throw error;
    });
    if (transcript === 'not_found') return { summaries, expiredRound: round };
    // A restored coordinator skips many numbers, so continue with the next listed round.
    if (transcript === 'no_round') round = 1 + Math.max(0, ...listed.filter((other) => other < round));
    if (typeof transcript === 'string') continue;
    const audited = auditTranscript(findKey(transcript, round), transcript);
    const { config } = audited.round;
    if (config.cluster !== cluster || config.round !== round)
      throw new SecaggError('wrong_config', `the coordinator returned another transcript for round ${round}`);
    const evidence = audited.kind === 'opened' && roundEvidence(audited, publishedResult(audited));
    if (evidence) summaries.unshift(summariseWithinLimit(evidence));
  }
  return { summaries };
}
