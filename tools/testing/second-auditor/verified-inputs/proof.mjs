// Implements the challenges, the query and the public verification of a contribution (docs/design/verified-inputs.md,
// "The proof" and "The query").
import { holds } from '../committee.mjs';
import { domainHash } from '../crypto.mjs';
import { createCheck } from '../errors.mjs';
import { hasPairs } from '../signed-pairs.mjs';
import {
  add,
  combine,
  embed,
  evaluate,
  evaluateBasis,
  listPowers,
  listRoots,
  multiply,
  P,
  subtract,
  toElements,
  WORD_BYTES,
} from './field.mjs';
import { createPairsStatement } from './pairs-statement.mjs';
import { createStatement } from './statement.mjs';

const ROW_WORDS = 16;
const H_WORDS = 3 * 225;
const Q_WORDS = 31;

// Returns the sizes of a round's proofs. `rows`, `digitBlocks` and `offsetBlocks` are K, L and V in the specification.
export function describeProof(config) {
  const statement = hasPairs(config.layout) ? createPairsStatement(config) : createStatement(config);
  const rows = statement.digitCount <= 4096 ? 15 : 31;
  const digitBlocks = Math.ceil(statement.digitCount / (ROW_WORDS * rows));
  const offsetBlocks = Math.ceil(statement.offsetCount / (ROW_WORDS * rows));
  const blocks = digitBlocks + offsetBlocks;
  const gadgetWords = 3 * (16 * rows + 1);
  const partWords = [statement.digitCount, H_WORDS + Q_WORDS, gadgetWords + 3 * blocks];
  return {
    statement,
    rows,
    digitBlocks,
    offsetBlocks,
    gadgetWords,
    partWords,
    maskedWords: partWords[0] + partWords[1] + partWords[2],
    shareWords: 3 * (blocks + 1),
  };
}

// Splits a list into consecutive slices of the given lengths.
function split(list, lengths) {
  let end = 0;
  return lengths.map((length) => list.slice(end, (end += length)));
}

export function drawChallenges(header) {
  const { config_hash: configHash, router, commitments_digest: commitments, proof } = header;
  const [[r, sigma], [t1, mu], [t2, chi]] = [0, 1, 2].map((j) => {
    const seed = domainHash('proof/seed', configHash, router, commitments, ...proof.part_digests.slice(0, j + 1));
    const words = [];
    for (let counter = 0; words.length < 6; counter++) {
      const word = BigInt(domainHash('proof/challenge', seed, counter).readUIntLE(0, WORD_BYTES));
      if (word !== 0n && word < P) words.push(word);
    }
    return toElements(words);
  });
  return { r, sigma, t1, mu, t2, chi };
}

// Applies the query, with its constants, to the words of the three parts. Returns F_0(t2) to F_(L+V-1)(t2), and T.
export function applyQuery(shape, { sigma, t1, mu, t2, chi }, words) {
  const { statement, rows, digitBlocks, offsetBlocks } = shape;
  const lengths = [statement.digitCount, H_WORDS, Q_WORDS, shape.gadgetWords, 3 * (digitBlocks + offsetBlocks)];
  const [digits, hWords, q, gadgetWords, blindWords] = split(words, lengths);
  const [h, gadget, blinds] = [hWords, gadgetWords, blindWords].map(toElements);
  const { offsets, slack, constraints } = statement.read(digits);

  const rowBasis = evaluateBasis(ROW_WORDS, t1);
  const blockBasis = evaluateBasis(rows + 1, t2);
  const sigmaPowers = listPowers(sigma, 2 * rows - 1);
  const evaluateRows = (values, block) =>
    Array.from({ length: rows }, (_, k) => {
      const start = ROW_WORDS * (block * rows + k);
      return combine(rowBasis, values.slice(start, start + ROW_WORDS));
    });
  const wires = blinds.map((blind, i) => {
    const points =
      i < digitBlocks
        ? evaluateRows(digits, i)
        : evaluateRows(offsets, i - digitBlocks).map((value, k) => multiply(sigmaPowers[k], value));
    return add(...[...points, blind].map((point, k) => multiply(point, blockBasis[k])));
  });

  const rho = (k) => sigmaPowers[2 * (rows - 1 - k)];
  const roots = listRoots(rows + 1).slice(0, rows);
  const gadgetSum = add(...roots.map((root, k) => multiply(rho(k), evaluate(gadget, embed(root)))));
  const vanishing = subtract(listPowers(t1, ROW_WORDS + 1).at(-1), embed(1n));
  const claimedSum = add(multiply(vanishing, evaluate(h, t1)), multiply(mu, rho(0), evaluate(q.map(embed), t1)));
  const norm = 16n * (q[0] + q[16]) + slack - statement.nu ** 2n;
  const terms = [evaluate(gadget, t2), subtract(gadgetSum, claimedSum), embed(norm), ...constraints.map(embed)];
  return [...wires, evaluate(terms, chi)];
}

const evaluateDigitCheck = (x) => multiply(...Array.from({ length: 16 }, (_, i) => subtract(x, embed(BigInt(i)))));

function evaluateGadget({ digitBlocks }, { r, mu }, wires) {
  const squares = wires.slice(digitBlocks).map((x) => multiply(x, x));
  return add(evaluate(wires.slice(0, digitBlocks).map(evaluateDigitCheck), r), multiply(mu, add(...squares)));
}

// `words` is the decoded form of `header.ciphertext`.
export function verifyProof(shape, committee, header, words, what) {
  const checkProof = createCheck('bad_proof', what);
  const shareLengths = committee.pieces.map(() => shape.shareWords);
  const encoded = split(
    header.ciphertext,
    [...shape.partWords, ...shareLengths].map((length) => length * WORD_BYTES),
  );
  header.proof.part_digests.forEach((digest, j) =>
    checkProof(domainHash('proof/part', j, encoded[j]).equals(digest), `part ${j} does not match its digest`),
  );
  header.proof.share_digests.forEach((digest, member) => {
    const held = encoded.slice(3).filter((_, i) => holds(member, committee.pieces[i]));
    checkProof(
      domainHash('proof/shares', member, Buffer.concat(held)).equals(digest),
      `the verifier shares of member ${member} do not match their digest`,
    );
  });

  const challenges = drawChallenges(header);
  const shares = split(words.slice(shape.maskedWords), shareLengths).map(toElements);
  const result = applyQuery(shape, challenges, words).map((element, i) =>
    subtract(element, add(...shares.map((share) => share[i]))),
  );
  const expected = evaluateGadget(shape, challenges, result.slice(0, -1));
  checkProof(
    result.at(-1).every((word, i) => word === expected[i]),
    'the proof of validity fails',
  );
}
