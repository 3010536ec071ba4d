/**
 * Runs the production prover, verifier and opening with chosen randomness, and records what the coordinator and t-1
 * members see. zero-knowledge.spec.ts states the argument and its assumptions.
 */
import { type MemberIndex, type RandomBytes, type SubsetMask } from '@secagg/schema';
import { padContext } from '../../src/pad/keystream';
import { holds } from '../../src/replication/committee';
import { boxPlaintext, commitmentList, drawSeeds, type Seeds } from '../../src/replication/seeds';
import { domainHash } from '../../src/transcript/hashing';
import { hasSignedPairs, type InputTerms } from '../../src/verified-inputs/bounds';
import {
  type ContributionContext,
  InputProofs,
  proofBinding,
  type ProofCommittee,
  type ProvenCiphertext,
} from '../../src/verified-inputs/proof-system';
import { verifiedWordBits } from '../../src/verified-inputs/terms';
import { type Address } from '../../src/kernel';
import { Field, WORD_BYTES } from '../../src/verified-inputs/field';
import { buildPairStatement, type PairStatement } from '../../src/verified-inputs/pair-statement';
import { getShape, type Shape } from '../../src/verified-inputs/shape';
import { buildStatement, type Statement } from '../../src/stored-rounds/router-statement';
import { RouterLimitProofs } from '../support/router-limit-prover';
import { seededRandom } from './fixture';
import { keystream, packWords, readWords } from './oracle';

export interface Input {
  readonly vector: Float64Array;
  readonly noise: Float64Array;
}

/** An honest router in one round. */
export interface Router {
  readonly context: ContributionContext;
  readonly seeds: Seeds;
  readonly commitments: Uint8Array;
  readonly input: Input;
  /** The keystream of the piece that the coalition lacks. */
  readonly missingWords: readonly bigint[];
  /** The words that the prover's random source returns: three for each block. */
  readonly blinds: readonly bigint[];
}

/** The ciphertext includes the verifier share of every piece, and therefore all shares of the honest members. */
interface ContributionView extends ProvenCiphertext {
  readonly commitments: Uint8Array;
  /** The associated data that ties every box to the proof. */
  readonly binding: Uint8Array;
  /** The plaintexts of the corrupt members' boxes. */
  readonly boxes: Uint8Array[];
  readonly verifies: boolean;
  /** Whether each member, honest or corrupt, confirms its verifier shares. */
  readonly confirmations: boolean[];
}

interface RoundView {
  readonly contributions: ContributionView[];
  /** The members' answers for every piece, including the missing piece. */
  readonly pieceSums: Uint8Array[];
  readonly openedSum: Uint8Array;
}

/** Returns a source that yields the given bytes in order. It returns copies, because its caller wipes them. */
function replay(bytes: Uint8Array): RandomBytes {
  let position = 0;
  return (length) => {
    position += length;
    if (position > bytes.length) throw new Error(`expected to supply ${bytes.length} random bytes, not ${position}`);
    return new Uint8Array(bytes.subarray(position - length, position));
  };
}

/** The only substitute for production code: selected keys yield chosen words instead of their AES keystreams. */
class ChosenStreamField extends Field {
  private readonly streams = new Map<string, Uint8Array>();

  chooseStream(key: Uint8Array, words: readonly bigint[]): void {
    this.streams.set(key.join(), packWords(words));
  }

  override readStream(out: Address, count: number, key: Uint8Array): void {
    const bytes = this.streams.get(key.join());
    if (bytes) this.sample(out, count, replay(bytes));
    else super.readStream(out, count, key);
  }
}

export class Coalition {
  readonly statement: Statement | PairStatement;
  readonly shape: Shape;
  private readonly field = new ChosenStreamField();
  private readonly proofs: InputProofs;

  /** @param missingPiece The bit mask of the corrupt members, which is also the only piece that they all lack. */
  constructor(
    terms: InputTerms,
    private readonly committee: ProofCommittee,
    private readonly missingPiece: SubsetMask,
  ) {
    this.statement = hasSignedPairs(terms) ? buildPairStatement(terms) : buildStatement(terms);
    this.shape = getShape(this.statement);
    const bits = verifiedWordBits(terms);
    this.proofs =
      'ranges' in this.statement
        ? new InputProofs(this.statement, committee, bits, this.field)
        : new RouterLimitProofs(this.statement, committee, bits, this.field);
  }

  /** Creates a router whose missing words are the real keystream of its seed. */
  createRouter(id: string, input: Input): Router {
    const { committee, missingPiece, shape } = this;
    const random = seededRandom(`${id}/${missingPiece}`);
    const configHash = new Uint8Array(32).fill(1);
    const pad = padContext({ suite: 'pad', fleet: 'fleet', cluster: 'c0ffee00c0ffee00', round: 1, configHash })(id);
    const seeds = drawSeeds(committee.pieces, random);
    const commitments = commitmentList({ pieces: committee.pieces, configHash, routerId: id }, seeds);
    const context = { configHash, router: id, commitmentsDigest: domainHash('commitments-digest', commitments), pad };
    const missingWords = keystream(deriveKey({ context, seeds }, missingPiece), shape.length);
    return {
      context,
      seeds,
      commitments,
      input,
      missingWords,
      blinds: readWords(random(3 * WORD_BYTES * shape.blocks)),
    };
  }

  /** Runs the router's prover. Its missing words also apply to all later checks and sums of that router. */
  runProver(router: Router): ProvenCiphertext {
    this.field.chooseStream(deriveKey(router, this.missingPiece), router.missingWords);
    return this.proofs.prove(router.context, router.input, router.seeds, replay(packWords(router.blinds)));
  }

  observeContribution(router: Router): ContributionView {
    const { committee, proofs } = this;
    const { context, seeds, commitments } = router;
    const members = Array.from({ length: committee.size }, (_, member) => member as MemberIndex);
    const corrupt = members.filter((member) => !holds(member, this.missingPiece));
    const proven = this.runProver(router);
    return {
      ...proven,
      commitments,
      binding: proofBinding(context, proven.proof),
      boxes: corrupt.map((member) => boxPlaintext(committee.pieces, member, seeds)),
      verifies: proofs.verify(context, proven),
      confirmations: members.map((member) => proofs.confirmsShares(context, proven.proof, member, seeds)),
    };
  }

  observeRound(routers: readonly Router[]): RoundView {
    const { cipher } = this.proofs;
    const contributions = routers.map((router) => this.observeContribution(router));
    const pieceSums = this.committee.pieces.map((piece) => {
      const sum = cipher.newKeystreamSum();
      sum.addKeystreams(routers.map((router) => deriveKey(router, piece)));
      return sum.toPacked();
    });
    const [ciphertexts, masks] = [cipher.newSum(), cipher.newKeystreamSum()];
    for (const { ciphertext } of contributions) ciphertexts.addPacked(ciphertext);
    for (const sum of pieceSums) masks.addPacked(sum);
    return { contributions, pieceSums, openedSum: cipher.open(ciphertexts, masks, routers.length) };
  }
}

const deriveKey = ({ context, seeds }: Pick<Router, 'context' | 'seeds'>, piece: SubsetMask): Uint8Array =>
  context.pad.streamKey(piece, seeds.get(piece) as Uint8Array);
