/**
 * Builds a router's contribution, charges and records it before it is sent, and verifies the receipt
 * (docs/design/protocol.md, "Contribution").
 */
import { sealingSuite, wipe } from '@secagg/crypto';
import { boxPlaintext, commitmentList, drawSeeds, type Seeds } from '@secagg/crypto/internal/replication/seeds';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { addNoise, clipToL2Ball, DpNoiseError } from '@secagg/dp-noise';
import {
  type Bytes,
  type Contribution,
  type ContributionHeader,
  type InputProof,
  type MemberIndex,
  type RandomBytes,
  type RoundConfig,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import {
  contributionMessage,
  headerMessage,
  receiptMessage,
  type SealedBox,
} from '@secagg/schema/internal/messages/round';
import { ownKey } from '../fleet/fleet-view';
import { type Step } from '../role';
import { withNoise, withPrivacyErrors } from '../round/privacy';
import { getCoordinator, isToRouter } from '../round/statements';
import { type AnnouncedRound, groupOf, roundKey, type VerifiedRound } from '../round/verified-round';
import { bindToProof, drawBoundedNoise, proofContext, type ProofHeader } from '../verified-inputs/contributions';
import {
  boxAad,
  boxDigest,
  ciphertextDigest,
  commitmentContext,
  commitmentsDigest,
  sealingInfo,
} from '../wire/bindings';
import { type Identity, openDocument, sameBytes, signDocument } from '../wire/documents';
import { checkUnanswered, decideRoundCharge } from './check-round';
import { answeredRound, participationOf } from './settle';
import { type RouterContext, type RouterEvent, type RouterState } from './state';
import { headerHash } from '../round/decision';

/**
 * Builds and records a contribution to a verified round, by calling {@link prepareContribution} and then {@link
 * recordContribution}.
 */
export function contribute(
  state: RouterState,
  context: RouterContext,
  round: VerifiedRound,
  vector: Float64Array,
  random: RandomBytes,
  nowMs: number,
  carriedUnits = 0,
): Step<RouterEvent, Bytes> {
  const signer = { id: context.identity.id, secretKey: ownKey(round.view, context.identity) };
  const built = prepareContribution(round, signer, vector, random, nowMs);
  return recordContribution(state, context, round, built, nowMs, carriedUnits);
}

export interface BuiltContribution {
  /** The encoded contribution. It must be durable before it is sent, and is retained until the receipt arrives. */
  readonly bytes: Bytes;
  readonly headerHash: Bytes;
}

/**
 * Builds a router's contribution to a round. This needs neither the router's state nor its ledger, so it can run in a
 * worker. Call {@link recordContribution} to charge for it.
 * @param vector The d integers to contribute. Wiped before returning. With unit `request` they must be sums of requests
 * within the layout's bounds. With unit `router` they are clipped here.
 * @param nowMs The timestamp for the header. It must not reveal how long the data took to prepare.
 */
export function prepareContribution(
  round: AnnouncedRound,
  identity: Identity,
  vector: Float64Array,
  random: RandomBytes,
  nowMs: number,
): BuiltContribution {
  const { unit, clip_norm } = round.config.privacy;
  if (unit === 'router') withPrivacyErrors(() => clipToL2Ball(vector, clip_norm));
  return buildContribution(round, identity, vector, random, nowMs);
}

/**
 * Adds noise to a vector, encrypts it for one round and signs the header.
 * @param vector The d clipped integers, in layout units. Wiped before returning.
 * @param unsafeForgery Makes the router act maliciously in a round with verified inputs, for tests and demonstrations.
 * The contribution is evidence against the router if the vector is invalid.
 * @throws SecaggError `invalid` if the round verifies inputs and the vector is not a sum of requests within its limits.
 */
export function buildContribution(
  round: AnnouncedRound,
  identity: Identity,
  vector: Float64Array,
  random: RandomBytes,
  nowMs: number,
  unsafeForgery?: Forgery,
): BuiltContribution {
  const { config, epoch } = round;
  const proofs = round.proofs();
  let noise: Float64Array | undefined;
  let proof: InputProof | undefined;
  let seeds: Seeds | undefined;
  let ciphertext: Bytes;
  let commitments: Bytes;
  let boxes: SealedBox[];
  try {
    if (proofs) noise = drawBoundedNoise(round, proofs, random);
    else addShareOfNoise(config, vector, random);
    seeds = drawSeeds(epoch.pieces, random);
    commitments = commitmentList(commitmentContext(round, identity.id), seeds);
    const sender = { router: identity.id, commitments_digest: commitmentsDigest(commitments) };
    if (proofs && noise) {
      const context = proofContext(round, sender);
      ({ ciphertext, proof } = unsafeForgery
        ? proofs.unsafeForge(context, { vector, forgery: unsafeForgery }, seeds, random)
        : proofs.prove(context, { vector, noise }, seeds, random));
    } else ciphertext = round.cipher().encrypt(round.pad(identity.id), vector, seeds, random);
    boxes = sealSeeds(round, { proof, ...sender }, seeds, random);
  } finally {
    vector.fill(0);
    noise?.fill(0);
    wipe(...(seeds?.values() ?? []));
  }

  const body: ContributionHeader = {
    v: 1,
    fleet: config.fleet,
    cluster: config.cluster,
    round: config.round,
    group: groupOf(config, identity.id),
    config_hash: round.configHash,
    epoch_hash: epoch.hash,
    router: identity.id,
    timestamp_ms: nowMs,
    ciphertext_digest: ciphertextDigest(ciphertext),
    commitments_digest: commitmentsDigest(commitments),
    box_digests: boxes.map(boxDigest),
    ...(proof && { proof }),
  };
  const header = signDocument(headerMessage, config.fleet, body, identity.secretKey);
  const contribution: Contribution = { header, commitments, boxes, ciphertext };
  return { bytes: contributionMessage.encode(contribution), headerHash: headerHash(header) };
}

function addShareOfNoise(config: RoundConfig, vector: Float64Array, random: RandomBytes): void {
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = config.privacy;
  try {
    if (withNoise(config)) addNoise(vector, { numerator, denominator }, random);
  } catch (error) {
    throw error instanceof DpNoiseError && error.code === 'invalid' ? new SecaggError('invalid', error.message) : error;
  }
}

/** Seals one box per member, containing the seeds of the pieces that the member holds. */
function sealSeeds(round: AnnouncedRound, header: ProofHeader, seeds: Seeds, random: RandomBytes): SealedBox[] {
  const { config, epoch } = round;
  const suite = sealingSuite(epoch.body.sealing_suite);
  const info = sealingInfo(config.fleet);
  const messages = epoch.body.members.map(({ kem_key }, index) => ({
    recipient: suite.recipient(kem_key),
    associatedData: bindToProof(boxAad(round, header.router, index), round, header),
    plaintext: boxPlaintext(epoch.pieces, index as MemberIndex, seeds),
  }));
  try {
    return suite.sealEach(info, messages, random);
  } finally {
    wipe(...messages.map(({ plaintext }) => plaintext));
  }
}

/**
 * Charges for a contribution to a verified round. The event contains the charge and the bytes, and must be durable
 * before the bytes are sent. The same bytes are then resent until a receipt arrives.
 * @param carriedUnits The most that any request in the contribution has already been charged. It is 0 if each request
 * enters only one round, as in a node.
 * @throws SecaggError `stale_round` or `wrong_epoch` if the router has contributed to another configuration of the
 * round since it was checked, or any error from charging the ledger.
 */
export function recordContribution(
  state: RouterState,
  context: RouterContext,
  round: VerifiedRound,
  { bytes, headerHash }: BuiltContribution,
  nowMs: number,
  carriedUnits = 0,
): Step<RouterEvent, Bytes> {
  // Check again, because the round was verified some time ago and the ledger would not detect a second configuration of
  // a round without noise.
  checkUnanswered(state, round.config);
  const charge = decideRoundCharge(state, context, round, nowMs, carriedUnits);
  const { cluster, round: number, epoch } = round.config;
  const events: RouterEvent[] = [
    { type: 'epoch-seen', epoch },
    {
      type: 'contribution-prepared',
      key: roundKey(cluster, number),
      cluster,
      round: number,
      announcement: round.announcement,
      epochCertificate: round.epoch.certificate,
      headerHash,
      bytes,
      claimedAtMs: nowMs,
      charge,
    },
  ];
  return { events, reply: bytes };
}

/**
 * Verifies and records the coordinator's receipt for this router's contribution.
 * @throws SecaggError `bad_signature` or `wrong_config`.
 */
export function receiveReceipt(
  state: RouterState,
  context: RouterContext,
  key: string,
  signed: Signed,
): Step<RouterEvent, undefined> {
  const participation = participationOf(state, key);
  // Use the roster that the round was announced under, as any third party that checks the receipt will.
  const round = answeredRound(state.view, participation);
  const { key: coordinatorKey, id } = getCoordinator(round);
  const receipt = openDocument(receiptMessage, round.config.fleet, signed, coordinatorKey, id);
  // Check every field, because the receipt may later be needed as evidence.
  const matches =
    isToRouter(receipt, round) &&
    receipt.router === context.identity.id &&
    sameBytes(receipt.header_hash, participation.headerHash);
  if (!matches) throw new SecaggError('wrong_config', 'the receipt is for a different round or contribution', round.at);
  return { events: [{ type: 'receipt-received', key, receipt: signed }], reply: undefined };
}
