/** Runs rounds with verified inputs in the first implementation, and audits their files with both implementations. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { auditFiles, type TranscriptFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type Bytes, type ClusterPolicy, type FleetPolicy, type Transcript } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { answerMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { announceWithRouterLimits } from '../../../../libs/protocol/test/stored-rounds/router-limit-rounds';
import { audit } from '../audit.mjs';
import { domainHash } from '../crypto.mjs';
import { announceGroups, type GroupedPlan } from '../../../../libs/protocol/test/stored-rounds/announce-groups';

export const now = Date.UTC(2026, 0, 1);
export const random = unsafeSeededRandom('verified rounds');

export interface RoundOptions {
  readonly routers?: number;
  readonly committee?: { readonly size: number; readonly threshold: number };
  readonly keys?: number;
  readonly rho?: number | 'unsafe-none';
  readonly policy?: Pick<Partial<FleetPolicy>, 'protocol_versions' | 'readers'>;
  readonly encode?: typeof buildVector;
  readonly cluster?: Partial<ClusterPolicy>;
  readonly plan?: Partial<GroupedPlan>;
  /** The number of the round before this one. */
  readonly previousRound?: number;
  /** The number of routers, counted from the end, that do not contribute. */
  readonly dropped?: number;
  /** The number of members, counted from the end, that are unreachable. */
  readonly absent?: number;
  /** Builds the first router's contribution, which the coordinator then accepts without any checks. */
  readonly forge?: (round: VerifiedRound, identity: Identity) => Bytes;
}

/** Builds the vector of router r, which has r + 1 requests for each of the first and the last key. */
function buildVector({ config: { layout } }: VerifiedRound, r: number): Float64Array {
  const rows = [layout.keys[0], layout.keys[layout.keys.length - 1]].flatMap((key) =>
    Array.from({ length: r + 1 }, (_, i) => ({
      model: 'm',
      task: key.slice(2),
      success: i % 3 > 0,
      latency_s: 7.3 * i,
      ...(i < 2 && { quality: 0.35 * (i + 1) }),
      ...(i % 2 === 0 && { cost_usd: 0.002, tokens: 900 }),
    })),
  );
  return accumulate(layout, rows).vector;
}

export function runRound(options: RoundOptions) {
  const { routers = 4, committee = { size: 3, threshold: 2 }, keys = 3, rho = 0.5, dropped = 0, absent = 0 } = options;
  const fleet = new LocalFleet({
    routers,
    committee,
    random: unsafeSeededRandom('fleet'),
    nowMs: now,
    policy: { suites: ['pad', 'rlwe-4096'], ...options.policy },
    cluster: {
      max_groups: 1024,
      privacy_units: ['request'],
      unsafe_no_noise: true,
      verified_inputs: { max_requests_per_router: 200, max_scored_per_router: 10 },
      ...options.cluster,
    },
  });
  fleet.startEpoch(now);
  const plan: GroupedPlan = {
    keys: Array.from({ length: keys }, (_, k) => `m:t${1000 + k}`),
    fields: defaultFields({ quality: true, cost: true }),
    maxRequestsPerRouter: 5000,
    minParticipantsPerGroup: 3,
    maxParticipants: 16,
    suite: 'pad',
    privacy: { unit: 'request', rho, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
    ...options.plan,
  };
  const { encode = buildVector } = options;
  const { coordinator } = fleet;
  if (options.previousRound) coordinator.state.latestRound.set(fleet.cluster, options.previousRound);
  const round = fleet.view.policy.clusters[0].verified_inputs
    ? announceWithRouterLimits(fleet, plan, now)
    : roundOf(coordinator.state, announceGroups(fleet, plan, now).key).verified;
  const { key } = round;
  fleet.routers.slice(0, routers - dropped).forEach(({ identity }, r) => {
    if (r === 0 && options.forge) {
      const bytes = options.forge(round, identity);
      const event = { type: 'contribution-accepted', key, router: identity.id, bytes } as const;
      coordinator.commit({ events: [event], reply: undefined });
    } else coordinator.contribute(key, buildContribution(round, identity, encode(round, r), random, now).bytes);
  });
  const members = fleet.members.slice(0, committee.size - absent);
  for (const later of [1000, 3000, 6000]) runCommittee(coordinator, members, now + later);
  return { fleet, round, transcript: coordinator.transcript(key), contributions: coordinator.contributions(key) };
}

/** Returns pieces that have a nonzero mask for one word, and answers in which every member has signed them. */
export function revealWord(
  { fleet, round, transcript }: Pick<ReturnType<typeof runRound>, 'fleet' | 'round' | 'transcript'>,
  key: string,
  field: string,
  earlier?: Transcript,
): Pick<Transcript, 'pieces' | 'answers'> {
  const { keys, fields } = round.config.layout;
  const start = 6 * (keys.indexOf(key) * fields.length + fields.findIndex(({ name }) => name === field));
  const pieces = transcript.pieces.map((piece, i) => {
    const words = Uint8Array.from(piece.words);
    words.set(earlier?.pieces[i].words.subarray(start, start + 6) ?? [1], start);
    return { ...piece, words };
  });
  const decisionHash = roundOf(fleet.coordinator.state, round.key).decision?.hash as Uint8Array;
  const answers = transcript.answers.map(({ body }) => {
    const answer = answerMessage.decode(body);
    const hashes = answer.hashes.map(({ group, piece }) => {
      const words = pieces.find((entry) => entry.piece === piece)?.words as Uint8Array;
      return { group, piece, hash: domainHash('piece-sum', round.configHash, decisionHash, group, piece, words) };
    });
    const secret = fleet.members[answer.member].state.seats.get(round.config.epoch)?.secrets?.voteSecret as Uint8Array;
    return signDocument(answerMessage, 'local', { ...answer, hashes }, secret);
  });
  return { pieces, answers };
}

/** Returns each auditor's verdict, which is `accepted` or a problem code. */
export function auditTwice(files: TranscriptFiles): { first: string; second: string } {
  const directory = mkdtempSync(join(tmpdir(), 'second-auditor-'));
  try {
    for (const [path, bytes] of files) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), bytes);
    }
    return { first: getVerdict(() => auditFiles(files)), second: getVerdict(() => audit(directory)) };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export function getVerdict(run: () => unknown): string {
  try {
    run();
    return 'accepted';
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}
