/** Checks that both auditors reach the same verdict on rounds with verified inputs. */
import { type Forgery, type InputProofs } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import {
  type Bytes,
  type ContributionHeader,
  type Message,
  type Report,
  type RoundConfig,
  type Signed,
  type Transcript,
} from '@secagg/schema';
import {
  contributionMessage,
  headerMessage,
  reportMessage,
  roundConfigMessage,
} from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { describeProof } from '../verified-inputs/proof.mjs';
import { auditTwice, now, random, type RoundOptions, runRound } from './verified-rounds';

type Round = ReturnType<typeof runRound>;

const both = (verdict: string) => ({ first: verdict, second: verdict });

function publish({ fleet, transcript }: Round) {
  const audited = auditTranscript(fleet.authority.publicKey, transcript);
  if (audited.kind !== 'opened') throw new Error('the round was aborted');
  const result = publishedResult(audited);
  return { result, files: splitTranscript(fleet.authority.publicKey, transcript, result) };
}

/** Audits a transcript without `signal.json`, which suits tampering that an earlier step of the audit must detect. */
const auditChanged = ({ fleet, transcript }: Round, change: Partial<Transcript> = {}) =>
  auditTwice(splitTranscript(fleet.authority.publicKey, { ...transcript, ...change }));

const resign = <T>(message: Message<T>, { body }: Signed, change: Partial<T>, key: Bytes): Signed =>
  signDocument(message, 'local', { ...message.decode(body), ...change }, key);

const forgeWith =
  (forgery: Forgery): RoundOptions['forge'] =>
  (round, identity) =>
    buildContribution(round, identity, new Float64Array(round.dimension).fill(1e6), random, now, forgery).bytes;

describe('an honest round', () => {
  const mandatory = defaultFields({ quality: false, cost: false });
  const limits = (requests: number, scored: number) => ({
    verified_inputs: { max_requests_per_router: requests, max_scored_per_router: scored },
  });

  it.each<[string, RoundOptions]>([
    ['noise and all fields', {}],
    ['no noise', { rho: 'unsafe-none' }],
    ['quality but no cost', { plan: { fields: defaultFields({ quality: true, cost: false }) } }],
    ['cost but no quality', { plan: { fields: defaultFields({ quality: false, cost: true }) } }],
    ['equal limits of four digits', { cluster: limits(4096, 4096) }],
    ['an epsilon that raises delta to 1', { rho: 40 }],
    ['one member', { routers: 3, committee: { size: 1, threshold: 1 } }],
    ['dropouts and absent members', { routers: 7, committee: { size: 7, threshold: 3 }, dropped: 3, absent: 2 }],
    ['several blocks of digits and offsets', { routers: 3, keys: 40 }],
  ])('passes both auditors with %s', (_, options) => {
    expect(auditTwice(publish(runRound(options)).files)).toEqual(both('accepted'));
  });

  it('passes both auditors with groups of different sizes', () => {
    const round = runRound({ routers: 9, plan: { groups: 2, minParticipantsPerGroup: 2 } });
    expect(round.transcript.sums).toHaveLength(2);
    expect(auditTwice(publish(round).files)).toEqual(both('accepted'));
  });

  it.each([
    [4096, 292],
    [4110, 293],
  ])('passes both auditors with %i digits', (digits, keys) => {
    const round = runRound({ routers: 3, keys, rho: 'unsafe-none', plan: { fields: mandatory } });
    expect(describeProof(round.round.config).statement.digitCount).toBe(digits);
    expect(auditTwice(publish(round).files)).toEqual(both('accepted'));
  });
});

describe('a round with a malicious router', () => {
  it('is plausible if the offsets are valid but are not noise', () => {
    const forge: RoundOptions['forge'] = (round, identity) => {
      const proofs = round.proofs() as InputProofs;
      const noise = new Float64Array(round.dimension);
      // No router has requests for the second key, so its count becomes negative.
      noise[round.config.layout.fields.length] = -50;
      const prove: InputProofs['prove'] = (context, { vector }, ...rest) =>
        proofs.prove(context, { vector, noise }, ...rest);
      const changed = { ...round, proofs: () => ({ prove }) as InputProofs };
      return buildContribution(changed, identity, new Float64Array(round.dimension), random, now).bytes;
    };
    const { result, files } = publish(runRound({ rho: 'unsafe-none', forge }));
    expect([result.participants.length, result.implausible]).toEqual([4, undefined]);
    expect(auditTwice(files)).toEqual(both('accepted'));
  });

  it('passes both auditors after members dispute a false share', () => {
    const round = runRound({ forge: forgeWith('false-share') });
    expect(round.transcript.reports.some(({ body }) => reportMessage.decode(body).disputes)).toBe(true);
    expect(auditTwice(publish(round).files)).toEqual(both('accepted'));
  });

  it('is rejected if it includes an invalid proof', () => {
    expect(auditChanged(runRound({ forge: forgeWith('invalid-proof') }))).toEqual(both('bad_proof'));
  });

  it.each(['part_digests', 'share_digests'] as const)('is rejected if a ciphertext contradicts its %s', (field) => {
    const forge: RoundOptions['forge'] = (round, identity) => {
      const { bytes } = buildContribution(round, identity, new Float64Array(round.dimension), random, now);
      const contribution = contributionMessage.decode(bytes);
      const { proof } = headerMessage.decode(contribution.header.body);
      proof?.[field][2].fill(0);
      const header = resign(headerMessage, contribution.header, { proof }, identity.secretKey);
      return contributionMessage.encode({ ...contribution, header });
    };
    // The boxes no longer decrypt, so the contribution is left out. Publish its ciphertext anyway.
    const round = runRound({ forge });
    const contributions = [...round.contributions.values()].map((bytes) => {
      const { header, ciphertext } = contributionMessage.decode(bytes);
      return { header, ciphertext };
    });
    expect(auditChanged(round, { contributions })).toEqual(both('bad_proof'));
  });
});

describe('a tampered transcript', () => {
  const verified = runRound({});
  const plain = runRound({ cluster: { verified_inputs: undefined } });
  const { layout, privacy } = verified.round.config;
  const { proof } = headerMessage.decode(verified.transcript.contributions[0].header.body);
  const dispute = (index: number) => ({ index, seeds: new Uint8Array(64) });
  const manyKeys = Array.from({ length: 715 }, (_, k) => `m:t${1000 + k}`);

  // Any other change to an announcement fails later, with `wrong_config`.
  it.each<[string, Round, Partial<RoundConfig>, string]>([
    ['omits verified inputs', verified, { verified_inputs: undefined }, 'policy'],
    ['adds verified inputs', plain, { verified_inputs: { max_scored_per_router: 10 } }, 'policy'],
    ['uses a lattice suite', verified, { suite: 'rlwe-4096' }, 'policy'],
    ['allows more scores', verified, { verified_inputs: { max_scored_per_router: 11 } }, 'policy'],
    ['allows fewer scores', verified, { verified_inputs: { max_scored_per_router: 9 } }, 'wrong_config'],
    ['allows more requests', verified, { layout: { ...layout, max_requests_per_router: 201 } }, 'policy'],
    ['allows more scores than requests', verified, { layout: { ...layout, max_requests_per_router: 9 } }, 'policy'],
    ['has 5005 elements', verified, { layout: { ...layout, keys: manyKeys } }, 'policy'],
    ['has 4998 elements', verified, { layout: { ...layout, keys: manyKeys.slice(1) } }, 'wrong_config'],
    ['lowers the clip norm by one', verified, { privacy: { ...privacy, clip_norm: privacy.clip_norm - 1 } }, 'policy'],
    [
      'has too much noise for the norm equation',
      verified,
      {
        layout: { ...layout, word_bits: 48 },
        privacy: { ...privacy, noise_variance_numerator: 2 ** 40, noise_variance_denominator: 1 },
      },
      'policy',
    ],
  ])('is rejected if the announcement %s', (_, round, change, code) => {
    const { secretKey } = round.fleet.coordinator.context.identity;
    const announcement = resign(roundConfigMessage, round.transcript.announcement, change, secretKey);
    expect(auditChanged(round, { announcement })).toEqual(both(code));
  });

  it.each<[string, Round, ContributionHeader['proof']]>([
    ['has no proof', verified, undefined],
    ['lacks a share digest', verified, proof && { ...proof, share_digests: proof.share_digests.slice(1) }],
    ['has a proof in a round without proofs', plain, proof],
  ])('is rejected if a header %s', (_, round, changed) => {
    const [first, ...rest] = round.transcript.contributions;
    const header = resign(headerMessage, first.header, { proof: changed }, round.fleet.routers[0].identity.secretKey);
    expect(auditChanged(round, { contributions: [{ ...first, header }, ...rest] })).toEqual(both('invalid'));
  });

  it.each<[string, Round, Report['disputes'], string]>([
    ['beyond the list', verified, [dispute(4)], 'invalid'],
    ['out of order', verified, [dispute(1), dispute(0)], 'invalid'],
    ['that repeat', verified, [dispute(1), dispute(1)], 'invalid'],
    ['in a round without proofs', plain, [dispute(0)], 'invalid'],
    ['that the decision does not cover', verified, [dispute(3)], 'no_decision'],
  ])('is rejected if a report has disputes %s', (_, round, disputes, code) => {
    const [first, ...rest] = round.transcript.reports;
    const voteKey = round.fleet.members[0].state.seats.get(round.round.config.epoch)?.secrets?.voteSecret as Bytes;
    const reports = [resign(reportMessage, first, { disputes }, voteKey), ...rest];
    expect(auditChanged(round, { reports })).toEqual(both(code));
  });

  it.each([
    ['contributions/router-1.ciphertext', 'wrong_digest'],
    ['pieces/0-2', 'wrong_answer'],
  ])('is rejected if %s starts with a word above the prime', (path, code) => {
    const { files } = publish(verified);
    files.set(path, Uint8Array.from(files.get(path) as Bytes).fill(255, 0, 6));
    expect(auditTwice(files)).toEqual(both(code));
  });

  // The specification does not assign a problem code to an incorrect sum or signal.
  it('is rejected if the sum is off by one', () => {
    const sums = verified.transcript.sums.map(({ group, words }) => ({
      group,
      words: words.map((byte, i) => (i === 0 ? byte ^ 1 : byte)),
    }));
    expect(auditChanged(verified, { sums })).toEqual({ first: 'recovery_failed', second: 'wrong_answer' });
  });

  it('is rejected if delta omits the truncation of the noise', () => {
    const { result } = publish(verified);
    const understated = { ...result, privacy: { ...result.privacy, delta: 1e-6 } };
    const files = splitTranscript(verified.fleet.authority.publicKey, verified.transcript, understated);
    expect(auditTwice(files)).toEqual({ first: 'invalid', second: 'wrong_digest' });
  });
});
