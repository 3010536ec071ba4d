/**
 * Alters every input of each digest, signature and associated data (docs/design/protocol.md, "Encodings").
 */
import { join } from 'node:path';
import { readdirSync, readFileSync } from 'node:fs';
import { generateIdentityKey, sealingSuite, verifyMessage } from '@secagg/crypto';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { commitmentOf } from '@secagg/crypto/internal/replication/seeds';
import { domainHash, domainMessage, type HashPart } from '@secagg/crypto/internal/transcript/hashing';
import { proofBinding } from '@secagg/crypto/internal/verified-inputs/proof-system';
import type * as schema from '@secagg/schema';
import { type SealedBox, transferMessage } from '@secagg/schema/internal/messages/round';
import { listExportedValues } from '@secagg/test-support/library-exports';
import { epochHash } from '../src/core/epoch/verified-epoch';
import { transferSeeds } from '../src/core/member/answer';
import { voteAbort } from '../src/core/member/vote';
import { configHash, groupOf } from '../src/core/round/verified-round';
import { isSignedBy, sameBytes, signDocument } from '../src/core/wire/documents';
import { documentHash } from '../src/core/fleet/freshness';
import { isReadSigned, parseReadProof, signRead } from '../src/core/fleet/signed-read';
import { decisionHash, decisionOf, headerHashOf, reportsHash, verifyDecision } from '../src/core/round/decision';
import { getOpeningHash } from '../src/core/round/openings';
import { bindToProof } from '../src/core/verified-inputs/contributions';
import * as bindings from '../src/core/wire/bindings';
import { listAccepted } from './support/alterations';
import { MinimumRound } from './support/minimum-round';
import { decidedBy, getMemberIndex, getViews, openedBy } from './support/open-round';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';
import { decodeParts } from './support/tamper';

type Bytes = Uint8Array;
const [a, b, c, d] = Array.from({ length: 4 }, () => random(32));
const router = 'router-0' as schema.PartyId;

/** Describes a function of the labelled parts, which are in the order of the specification. */
const binding = <Parts extends HashPart[]>(
  parts: [...Parts],
  compute: (...parts: Parts) => Bytes,
  encode = domainHash,
) => ({
  parts: parts as HashPart[],
  compute: compute as (...parts: HashPart[]) => Bytes,
  encode,
});

const BINDINGS = {
  box: binding(
    [a, b, router, 2],
    (hash, config, id, member) => bindings.boxAad({ configHash: config, epoch: { hash, pieces: [] } }, id, member),
    domainMessage,
  ),
  'box-digest': binding([a, b], (encapsulation, ciphertext) => bindings.boxDigest({ encapsulation, ciphertext })),
  'ciphertext-digest': binding([a], bindings.ciphertextDigest),
  'commitments-digest': binding([a], bindings.commitmentsDigest),
  'contribution-header': binding([a], headerHashOf),
  decision: binding([a], decisionHash),
  epoch: binding([a], epochHash),
  'fleet-document': binding(['policy', a], documentHash),
  'opened-sums': binding([a, b, 1, c, 3, d], (config, hash, first, firstWords, second, secondWords) => {
    const sums = [
      { group: first, words: firstWords },
      { group: second, words: secondWords },
    ];
    return bindings.sumsHash(
      { configHash: config } as never,
      { body: { kind: 'ready', groups: sums } as never, hash },
      sums,
    );
  }),
  'pad/commitment': binding([a, router, 3 as schema.SubsetMask, b], commitmentOf),
  'piece-sum': binding([a, b, 1, 3, c], (config, ...rest) => bindings.pieceHash({ configHash: config }, ...rest)),
  'presence-decision': binding([a], (hash) => getOpeningHash(hash, 'presence')),
  'counts-decision': binding([a], (hash) => getOpeningHash(hash, 'counts')),
  reports: binding([a, b, c, d], (...parts) =>
    reportsHash([0, 2].map((i) => ({ body: parts[i], signature: parts[i + 1] }))),
  ),
  'round-config': binding([a], configHash),
  'sealed-seeds': binding(['fleet'], bindings.sealingInfo, domainMessage),
};

/** The labels whose digests no function returns, and the specs that test them. */
const INDIRECT_LABELS = {
  'this spec': ['group', 'pad/keystream', 'proof/binding', 'proof/seed', 'proof/shares', 'transfer'],
  'verification-caches.spec.ts': ['fleet-view'],
  'libs/crypto/src/at-rest.spec.ts': ['at-rest'],
  'libs/crypto/test/verified-inputs/kernel.spec.ts': ['proof/challenge', 'proof/part'],
  'libs/crypto/src/rlwe/element.spec.ts': ['rlwe/element'],
  'none, because the digest is only a name that no party verifies': ['evidence'],
};

it('covers every label in the source, each of which appears once', () => {
  const labels = ['../src', '../../crypto/src'].flatMap((directory) =>
    readdirSync(join(__dirname, directory), { recursive: true, encoding: 'utf8' })
      .filter((file) => /(?<!\.spec)\.ts$/.test(file))
      .map((file) => readFileSync(join(__dirname, directory, file), 'utf8'))
      .flatMap((text) => [...text.matchAll(/domain(?:Hash|Message)\(\s*'([^']+)'/g)].map(([, label]) => label)),
  );
  expect(labels.sort()).toEqual([...Object.keys(BINDINGS), ...Object.values(INDIRECT_LABELS).flat()].sort());
});

/** Returns the inputs that do not affect the result. */
const listIgnored = <T>(inputs: T, compute: (inputs: T) => Bytes): string[] =>
  listAccepted(inputs, (altered) => sameBytes(compute(altered), compute(inputs)));

describe.each(Object.entries(BINDINGS))('the binding %s', (label, { parts, compute, encode }) => {
  it('has exactly the specified label and inputs', () => {
    expect(compute(...parts)).toEqual(encode(label, ...parts));
  });

  it('changes with every input', () => {
    const inputs = Object.fromEntries(parts.entries());
    expect(listIgnored(inputs, (altered) => compute(...Object.values(altered)))).toEqual([]);
  });
});

it("derives a keystream's key from every input", () => {
  const inputs = {
    config: { suite: 'pad', fleet: 'f', cluster: 'c', round: 1 },
    hash: a,
    id: router,
    piece: 3,
    seed: b,
  };
  const derive = ({ config, hash, id, piece, seed }: typeof inputs) =>
    bindings
      .createPad(
        config as schema.RoundConfig,
        hash,
      )(id)
      .streamKey(piece as schema.SubsetMask, seed);
  expect(listIgnored(inputs, derive)).toEqual([]);
});

it("derives a router's group from every input", () => {
  const inputs = { config: { epoch_hash: a, cluster: 'c', round: 1 }, id: router };
  // With this many groups, two digests do not select the same group by chance.
  const derive = ({ config, id }: typeof inputs) => groupOf({ ...config, groups: 2 ** 48 } as schema.RoundConfig, id);
  expect(listAccepted(inputs, (altered) => derive(altered) === derive(inputs))).toEqual([]);
});

it("derives a proof's binding from every input", () => {
  const inputs = {
    context: { configHash: a, router, commitmentsDigest: b },
    proof: { part_digests: [a, b, c], share_digests: [c, d] },
  };
  expect(listIgnored(inputs, ({ context, proof }) => proofBinding(context, proof))).toEqual([]);
});

describe('a signature', () => {
  const { publicKey, secretKey } = generateIdentityKey(random);
  const exported = listExportedValues('schema') as Partial<schema.Message<unknown>>[];
  const types = [...new Set(exported.filter((value) => value.maxBytes !== undefined))].map(({ type }) => type!);
  /** Every type receives the same body, so that only the signature can distinguish them. */
  const toMessage = (type: string) => ({ type, encode: () => a }) as unknown as schema.Message<null>;

  it('has a different domain for each message', () => {
    expect(types).toEqual(expect.arrayContaining(['policy', 'vote']));
    expect(types).toEqual([...new Set(types)]);
  });

  it.each(types)('of a %s is valid for no other type', (type) => {
    const signed = signDocument(toMessage(type), 'fleet', null, secretKey);
    expect(verifyMessage(publicKey, { type, fleet: 'fleet' }, signed.signature, a)).toBe(true);
    expect(types.filter((other) => isSignedBy(toMessage(other), 'fleet', signed, publicKey))).toEqual([type]);
  });

  it.each(types)('of a %s binds the fleet, body and key', (type) => {
    const message = toMessage(type);
    const genuine = {
      fleet: 'fleet',
      bytes: a,
      key: publicKey,
      signature: signDocument(message, 'fleet', null, secretKey).signature,
    };
    const verify = ({ fleet, bytes, key, signature }: typeof genuine) =>
      isSignedBy(message, fleet, { body: bytes, signature }, key);
    expect(listAccepted(genuine, verify)).toEqual([]);
  });

  it('of a read binds every field and the target', () => {
    const header = signRead({ authorityKey: a, party: router, secretKeys: [secretKey] }, '/path?name=value', now);
    const { v, signatures, ...fields } = parseReadProof(header)!;
    const genuine = { claim: fields, signer: signatures[0], path: '/path', name: 'name', value: 'value' };
    const verify = ({ claim, signer, path, name, value }: typeof genuine) =>
      isReadSigned({ v, ...claim }, `${path}?${name}=${value}`, signer);
    expect(listAccepted(genuine, verify)).toEqual([]);
  });
});

describe('an abort whose votes have different reasons', () => {
  const scenario = new Scenario(quietFleet(3, 2, 3));
  const { verified: round } = scenario.round;
  const votes = scenario.fleet.members.map((member, i) => {
    const reason = i === 0 ? 'no_valid_proposal' : 'insufficient_participants';
    return voteAbort(member.state, round, getMemberIndex(scenario, member), reason).reply;
  });
  const { decision } = decisionOf(round, votes)!;

  it('is rejected if any field of any vote is altered', () => {
    expect(listAccepted(decision, (altered) => verifyDecision(round, altered))).toEqual([]);
  });

  it('is rejected if a vote claims another valid reason', () => {
    const altered = decision.votes.with(1, { ...decision.votes[1], reason: 'no_valid_proposal' });
    expect(catchCode(() => verifyDecision(round, { ...decision, votes: altered }))).toBe('bad_signature');
  });
});

/** Opens a box with the epoch key of the member whose index is 1. */
function openBox(scenario: Scenario, box: SealedBox, fleet: string, aad: Bytes): Bytes {
  const { kemSecret } = scenario.fleet.members[1].state.seats.get(scenario.config.epoch)!.secrets!;
  const suite = sealingSuite(scenario.round.verified.epoch.body.sealing_suite);
  return suite.open(suite.opener(kemSecret), box.encapsulation, bindings.sealingInfo(fleet), aad, box.ciphertext);
}

it("opens a router's box only for its round, parties and proof", () => {
  const scenario = new MinimumRound();
  const { verified } = scenario.round;
  const { boxes, header } = decodeParts(scenario.build(scenario.fleet.routers[0]));
  const sender = { router, commitments_digest: header.commitments_digest, proof: header.proof! };
  const genuine = {
    box: boxes[1],
    fleet: 'local',
    epoch: verified.epoch.hash,
    config: verified.configHash,
    member: 1,
    sender,
  };
  const accepted = listAccepted(genuine, (inputs) => {
    const round = { ...verified, configHash: inputs.config, epoch: { ...verified.epoch, hash: inputs.epoch } };
    const aad = bindToProof(bindings.boxAad(round, inputs.sender.router, inputs.member), round, inputs.sender);
    return openBox(scenario, inputs.box, inputs.fleet, aad);
  });
  expect(accepted).toEqual([]);
});

it('binds each digest of verifier shares to its member and shares', () => {
  const scenario = new MinimumRound();
  const { verified } = scenario.round;
  const { ciphertext, header } = decodeParts(scenario.build(scenario.fleet.routers[0]));
  const expected = verified.epoch.body.members.map((_, member) => {
    const held = verified.epoch.pieces.filter((piece) => holds(member as schema.MemberIndex, piece));
    const shares = held.map((piece) => verified.proofs()!['readShare'](ciphertext, piece));
    return domainHash('proof/shares', member, Buffer.concat(shares));
  });
  expect(header.proof?.share_digests).toEqual(expected);
});

describe('in a decided round', () => {
  const scenario = new Scenario(quietFleet(3, 2, 3)).contribute();
  scenario.fleet.coordinator.tick(scenario.closeMs);
  const [member] = scenario.fleet.members;
  const views = getViews(scenario, member);
  const opened = openedBy(scenario, member, views);
  const decided = decidedBy(scenario.finish(), opened);

  it('opens a transferred box only for its round, decision and parties', () => {
    const signed = transferSeeds(
      member.state,
      opened,
      decided,
      { to: 1 as schema.MemberIndex, routers: [router] },
      random,
    );
    const [{ box }] = transferMessage.decode(signed.body).boxes;
    const parts = [opened.round.epoch.hash, opened.round.configHash, decided.decision.hash, router, 0, 1];
    const open = (altered: HashPart[]) => openBox(scenario, box, 'local', domainMessage('transfer', ...altered));
    expect(listAccepted(parts, open)).toEqual([]);
  });

  it.each([0, 1, 2])('rejects a list in which contribution %d appears twice', (index) => {
    const repeated = views.toSpliced(index, 0, views[index]);
    expect(catchCode(() => openedBy(scenario, member, repeated))).toBe('duplicate');
  });
});
