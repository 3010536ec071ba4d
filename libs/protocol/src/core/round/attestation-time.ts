/**
 * Estimates how long members need to attest a published round (docs/design/protocol.md, "Attested outcome"). Routers
 * wait that long for the outcome, and the coordinator retains the round that long. Every input is public.
 */
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { HEADER_BYTES } from '../verified-inputs/capacity';
import { estimateCheckingMs } from './committee-time';
import { type VerifiedDecision } from './decision';
import { type AnnouncedRound } from './verified-round';

/** Deadlines and waits assume that a node has 1 Mbit/s. */
export const NODE_BYTES_PER_MS = 125;
/** Deadlines and waits assume that all nodes share 100 Mbit/s at the coordinator. */
export const COORDINATOR_BYTES_PER_MS = 12_500;

/** The wait for a small round. It is also the length of one poll, because many proxies time out after 30 seconds. */
export const MIN_ATTESTATION_MS = 25_000;
/** With the longest spread, a router still falls back within the recommended period of six hours. */
const MAX_ATTESTATION_MS = 4 * HOUR_MS;
const MAX_SPREAD_MS = HOUR_MS;
/** Leaves half of a link for other traffic, or for a download that has to start again. */
const TRANSFER_MARGIN = 2;

export interface AttestationTimes {
  /** How long after the publication the members may need to download and check the transcript. */
  readonly attestationMs: number;
  /** If no outcome arrives, the routers spread their own downloads of the transcript over this time. */
  readonly spreadMs: number;
}

/** @param contributions the number of contributions in the round's sums, or an upper bound */
export function getAttestationTimes(round: AnnouncedRound, contributions: number): AttestationTimes {
  const bytes = TRANSFER_MARGIN * estimateTranscriptBytes(round, contributions);
  const neededMs = bytes / NODE_BYTES_PER_MS + estimateCheckingMs(round.config, contributions);
  return {
    attestationMs: Math.min(MAX_ATTESTATION_MS, Math.max(MIN_ATTESTATION_MS, Math.ceil(neededMs))),
    spreadMs: Math.min(MAX_SPREAD_MS, Math.ceil((contributions * bytes) / COORDINATOR_BYTES_PER_MS)),
  };
}

/** Returns the number of contributions that a decision opens. */
export const countDecided = ({ body }: VerifiedDecision): number =>
  body.kind === 'ready' ? body.groups.reduce((sum, { size }) => sum + size, 0) : 0;

/** A header is much smaller than its limit, which therefore also covers the router's certificate in the roster. */
function estimateTranscriptBytes(round: AnnouncedRound, contributions: number): number {
  const { ciphertextBytes, keyDimension, keyBits } = round.cipher();
  const { groups, layout } = round.config;
  const groupBytes = (round.epoch.pieces.length * keyDimension * keyBits + round.dimension * layout.word_bits) / 8;
  return round.announcement.body.length + contributions * (ciphertextBytes + HEADER_BYTES) + groups * groupBytes;
}
