// Verifies the transcript of one round. This implementation is based only on docs/design/protocol.md,
// docs/design/verified-inputs.md and docs/design/annex.md.
//
//   node tools/testing/second-auditor/audit.mjs DIR [AUTHORITY_PUBLIC_KEY]
//
// The authority's key is read from DIR/authority.pub. If you also pass a key in hex, the two must match.
import { Command } from 'commander';
import { checkAnnouncement, openAnnouncement } from './announcement.mjs';
import { AuditFailure, check } from './errors.mjs';
import { openEpoch, openFleet } from './fleet.mjs';
import { actualUnits, rhoToEpsilon, unitsToRho } from './privacy.mjs';
import {
  checkDecided,
  checkSums,
  deriveSet,
  openAnswers,
  openCiphertexts,
  openDecision,
  openHeaders,
  openReports,
} from './round.mjs';
import { computeCharge, getRate } from './sampling.mjs';
import { compareWithPublished, buildResult } from './signal.mjs';
import { readTranscript } from './transcript.mjs';

export function audit(directory, authority) {
  const transcript = readTranscript(directory);
  check(
    authority === undefined || authority === transcript.authority.toString('hex'),
    'bad_signature',
    'authority.pub does not match the expected authority key',
  );
  const documents = openFleet(transcript.authority, transcript);
  const config = openAnnouncement(documents, transcript.announcement);
  const epoch = openEpoch(documents, transcript.epochCertificate, config.round_time_ms);
  const rules = checkAnnouncement(documents, epoch, config);
  const context = { documents, config, epoch, rules };
  const decision = openDecision(context, transcript.decision);
  if (decision.kind === 'abort') return auditAbort(transcript, decision);

  const headers = openHeaders(context, transcript.contributions);
  const { reports, hash: reportsHash } = openReports(context, headers, transcript.reports);
  const { groups, leftOut } = deriveSet(context, headers, reports);
  checkDecided(decision, groups, reportsHash);
  const ciphertexts = openCiphertexts(context, headers, groups);
  const counts = openAnswers(context, decision, groups, transcript.answers);
  const sums = checkSums(context, decision, groups, ciphertexts, counts, transcript.pieces, transcript.sums);

  check(
    config.combination === 'sum',
    'invalid',
    `the sums are correct, but this auditor does not support the combination ${config.combination}`,
  );
  check(transcript.signal !== undefined, 'malformed', 'signal.json is missing');
  const result = buildResult(config, groups, leftOut, sums, computeCost(config, groups));
  compareWithPublished(config, groups, result, transcript.signal);
  const verdict = result.implausible ? ', implausible: nothing is published' : '';
  return `round ${config.round}, ${result.participants.length} routers in ${groups.length} group(s)${verdict}`;
}

function auditAbort(transcript, decision) {
  const empty = ['contributions', 'reports', 'answers'].every((name) => transcript[name].length === 0);
  check(
    empty && transcript.pieces.size === 0 && transcript.sums.size === 0 && transcript.signal === undefined,
    'malformed',
    'the transcript of an aborted round must not contain contributions, reports, answers, pieces, sums or signal.json',
  );
  return `round ${decision.round}, aborted: ${decision.reason}`;
}

function computeCost(config, groups) {
  if (config.privacy.noise_variance_numerator === 0) return null;
  const units = actualUnits(config, Math.min(...groups.map(({ members }) => members.length)));
  const delta = 1 / config.privacy.delta_inverse;
  const rho = unitsToRho(computeCharge(config, units));
  const rate = getRate(config);
  const sampling = rate && { rate, drawn_epsilon: rhoToEpsilon(unitsToRho(units), delta) };
  return { rho, epsilon: rhoToEpsilon(rho, delta), sampling };
}

function main() {
  const [directory, authority] = new Command('audit.mjs')
    .description('Verifies the transcript of one round.')
    .argument('<folder>', 'transcript directory')
    .argument('[authority]', "the authority's public key in hex, which must match authority.pub")
    .allowExcessArguments(false)
    .showHelpAfterError('(run with --help for usage)')
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
    .parse().args;
  try {
    console.log(`OK: ${audit(directory, authority?.toLowerCase())}`);
    return 0;
  } catch (error) {
    console.log(error instanceof AuditFailure ? `REFUSED: ${error.message}` : `REFUSED: ${String(error)}`);
    return 1;
  }
}

if (process.argv[1]?.endsWith('audit.mjs')) process.exitCode = main();
