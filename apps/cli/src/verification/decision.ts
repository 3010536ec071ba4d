/** Verifies a round's decision proof, and optionally saves it or delivers it to a node. */
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { type DecidedRound, verifyDecisionProof } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { type ClusterHash, SecaggError } from '@secagg/schema';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { replaceFile } from '../base/files';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { isUrl } from '../base/parameter-roles';
import { UsageError } from '../base/output';
import { serviceUrl } from '../base/parse';
import { readProof, parseRoundUrl } from './proof-source';
import { type ProofCredentials, withProofServer } from '../requests/clients';
import { type Target } from '../target/target';
import { type Verdict } from './verdict';

interface DecisionOptions {
  readonly authority?: string;
  readonly cluster?: ClusterHash;
  readonly round?: number;
  readonly out?: string;
  readonly send?: string;
  readonly tokenFile?: string;
}

export interface VerifiedDecision extends Pick<DecidedRound, 'fleet' | 'cluster' | 'round'> {
  readonly decision: DecidedRound['decision']['body']['kind'];
  /** An aborted round has a reason instead of contributions and groups. */
  readonly reason?: string;
  readonly contributions?: number;
  readonly groups?: number;
  readonly committee: readonly string[];
  readonly decided_by: readonly string[];
  readonly outcome: string | null | undefined;
}

function locateProof(target: Target, url: string, options: Parameters<typeof parseRoundUrl>[1]) {
  const location = parseRoundUrl(serviceUrl(url), options);
  return { ...location, cluster: location.cluster ?? target.onlyCluster() };
}

/** Fetches a decision proof. Coordinators and nodes serve it at the same path. */
async function fetchProof(
  { url, cluster, round }: ReturnType<typeof locateProof>,
  credentials: ProofCredentials,
): Promise<Uint8Array> {
  if (round === undefined) throw new UsageError('--round <n> is required with this URL');
  const bytes = await withProofServer(url, credentials, (node) => node.decision(cluster, round));
  if (bytes) return bytes;
  throw new SecaggError('not_found', `${parseServiceUrl(url).shown} has no decision on round ${round}`, { round });
}

/** @param outcome the outcome reported by the node that received the proof, or null if its observations are spent */
function buildVerdict(
  target: Target,
  { fleet, cluster, round, decision: { body }, decidedBy, verified }: DecidedRound,
  outcome?: string | null,
): Verdict<VerifiedDecision> {
  const groups = body.kind === 'ready' ? body.groups : [];
  const contributions = groups.reduce((sum, { size }) => sum + size, 0);
  const what =
    body.kind === 'abort'
      ? `aborted, ${body.reason}`
      : `to be opened, ${contributions} contributions${groups.length > 1 ? ` in ${groups.length} groups` : ''}`;
  const lines = [
    `VERIFIED round ${round} of cluster ${clusterName(cluster, target.fleet)} (fleet ${fleet}): ${what}`,
    `  decided by  ${decidedBy.join(', ')}, of ${verified.epoch.size} members`,
  ];
  if (outcome !== undefined)
    lines.push(
      '  sent        to the router-node: ' +
        `${outcome ?? 'its observations are spent; see the published round for details'}`,
    );
  return {
    text: lines.join('\n'),
    json: {
      fleet,
      cluster,
      round,
      decision: body.kind,
      ...(body.kind === 'abort' ? { reason: body.reason } : { contributions, groups: groups.length }),
      committee: verified.epoch.body.members.map(({ id }) => id),
      decided_by: decidedBy,
      outcome,
    },
  };
}

/** @param where a file or a URL; defaults to standard input */
export async function verifyDecision(
  target: Target,
  where: string | undefined,
  { authority, out, send, tokenFile: token, ...options }: DecisionOptions,
  warn: (text: string) => void,
): Promise<Verdict<VerifiedDecision>> {
  const findKey = target.createKeyFinder(authority, warn);
  const served = where !== undefined && isUrl(where) ? locateProof(target, where, options) : undefined;
  const wanted = served ?? options;
  const bytes = served
    ? await fetchProof(served, target.getProofCredentials(token))
    : await readProof(decisionProofMessage.maxBytes, where);
  const decided = verifyDecisionProof(findKey(decisionProofMessage.decode(bytes)), bytes);
  const { cluster, round } = decided;
  if ((wanted.cluster ?? cluster) !== cluster || (wanted.round ?? round) !== round)
    throw new SecaggError('wrong_config', 'the decision is for a different round', { round });
  if (out !== undefined) replaceFile(out, bytes);
  const shown =
    send === undefined ? undefined : await target.withRouterNode(send, token, (node) => node.sendDecision(bytes));
  return buildVerdict(target, decided, shown?.outcome);
}
