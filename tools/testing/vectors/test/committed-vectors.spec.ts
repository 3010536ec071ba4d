import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { openBox, derivePublicKey } from './second-hpke';
import * as second from './second-implementation';
import { type PadContext, type Part, unhex } from './second-implementation';

const load = <T>(name: string) => JSON.parse(readFileSync(join(__dirname, '../../../../vectors', name), 'utf8')) as T;
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');

describe('the second implementation', () => {
  it('reproduces hashing.json', () => {
    const { cases } = load<{ cases: { label: string; parts: Part[]; message: string; digest: string }[] }>(
      'hashing.json',
    );
    expect(cases.length).toBeGreaterThan(5);
    for (const { label, parts, message, digest } of cases) {
      expect(hex(second.message(label, parts))).toBe(message);
      expect(hex(second.labelledHash(label, parts))).toBe(digest);
    }
    expect(new Set(cases.map(({ digest }) => digest)).size).toBe(cases.length);
  });

  it('reproduces merkle.json', () => {
    const file = load<{ leaves: string[]; trees: { size: number; root: string; paths: string[][] }[] }>('merkle.json');
    expect(file.trees).toHaveLength(file.leaves.length + 1);
    for (const { size, root, paths } of file.trees) {
      const leaves = file.leaves.slice(0, size).map(unhex);
      expect(hex(second.treeHash(leaves))).toBe(root);
      expect(leaves.map((_, index) => second.auditPath(index, leaves).map(hex))).toEqual(paths);
    }
  });

  it('reproduces packing.json', () => {
    const file = load<{
      cases: { bits: number; words: number[]; packed: string }[];
      refused: { bits: number; dimension: number; packed: string; code: string }[];
    }>('packing.json');
    expect(new Set(file.cases.map(({ bits }) => bits)).size).toBeGreaterThan(10);
    for (const { bits, words, packed } of file.cases) {
      expect(second.packWords(words.map(BigInt), bits)).toBe(packed);
      expect(second.unpackWords(packed, bits, words.length)).toEqual(words.map(BigInt));
    }
    for (const { bits, dimension, packed, code } of file.refused) {
      expect(second.unpackWords(packed, bits, dimension)).toBeUndefined();
      expect(code).toBe(packed.length === 2 * second.packedBytes(bits, dimension) ? 'not_canonical' : 'malformed');
    }
  });

  it('reproduces keystreams.json', () => {
    type Case = PadContext & {
      router: string;
      piece: number;
      seed: string;
      info: string;
      key: string;
      bits: number;
      words: number[];
    };
    const { cases } = load<{ cases: Case[] }>('keystreams.json');
    expect(cases.length).toBeGreaterThan(5);
    for (const vector of cases) {
      const { info, key, words } = second.keystream(
        vector,
        vector.router,
        vector.piece,
        vector.seed,
        vector.bits,
        vector.words.length,
      );
      expect(hex(info)).toBe(vector.info);
      expect(hex(key)).toBe(vector.key);
      expect(words).toEqual(vector.words.map(BigInt));
    }
    expect(new Set(cases.map(({ key }) => key)).size).toBe(cases.length);
  });

  it('reproduces committees.json', () => {
    interface Case {
      m: number;
      t: number;
      quorum: number;
      usable_threshold: number;
      absent: number;
      lying: number;
      colluding: number;
      pieces: number[];
      held: number[][];
      assignments: { live: number; members: number[] | null }[];
    }
    const { cases, refused } = load<{ cases: Case[]; refused: { m: number; t: number }[] }>('committees.json');
    for (const vector of cases) {
      const { m, t } = vector;
      expect(second.listSubsets(m, t)).toEqual(vector.pieces);
      expect(vector.held).toEqual(
        Array.from({ length: m }, (_, j) => vector.pieces.filter((piece) => !second.hasMember(piece, j))),
      );
      for (const { live, members } of vector.assignments)
        expect(second.assignment(m, vector.pieces, live)).toEqual(members);
      // The quorum is the smallest size for which any two sets share more than t-1 members.
      expect([2 * vector.quorum - m >= t, 2 * (vector.quorum - 1) - m >= t]).toEqual([true, false]);
      expect(vector.usable_threshold).toBe(Math.min(m, 2 * t - 1));
      expect([vector.absent, vector.colluding]).toEqual([second.silentTolerated(m, t), t - 1]);
      expect(vector.lying).toBe(Math.min(vector.absent, t - 1));
    }
    for (const { m, t } of refused) {
      const tooManyPieces = m <= 20 && second.listSubsets(m, t).length > 256;
      expect(m < 1 || m > 30 || m < 2 * t - 1 || tooManyPieces || (m === 30 && t === 3)).toBe(true);
    }
  });

  it('reproduces commitments.json', () => {
    interface Case {
      m: number;
      t: number;
      config_hash: string;
      router: string;
      seeds: { piece: number; seed: string }[];
      commitments: string;
      box_plaintexts: string[];
    }
    for (const vector of load<{ cases: Case[] }>('commitments.json').cases) {
      expect(vector.seeds.map(({ piece }) => piece)).toEqual(second.listSubsets(vector.m, vector.t));
      const list = vector.seeds.map(({ piece, seed }) =>
        second.labelledHash('pad/commitment', [
          { hex: vector.config_hash },
          { text: vector.router },
          { number: piece },
          { hex: seed },
        ]),
      );
      expect(hex(Buffer.concat(list))).toBe(vector.commitments);
      const boxes = Array.from({ length: vector.m }, (_, j) =>
        vector.seeds
          .filter(({ piece }) => !second.hasMember(piece, j))
          .map(({ seed }) => seed)
          .join(''),
      );
      expect(boxes).toEqual(vector.box_plaintexts);
    }
  });

  it('reproduces encryption.json', () => {
    type Case = PadContext & {
      m: number;
      t: number;
      bits: number;
      dimension: number;
      contributions: { router: string; values: number[]; seeds: string[]; ciphertext: string }[];
      ciphertext_sum: string;
      piece_sums: { piece: number; sum: string }[];
      sum: number[];
    };
    const { cases } = load<{ cases: Case[] }>('encryption.json');
    expect(cases.length).toBeGreaterThan(2);
    for (const vector of cases) {
      const { bits, dimension } = vector;
      const add = (a: bigint[], b: bigint[]) => a.map((word, i) => BigInt.asUintN(bits, word + b[i]));
      const zero = new Array<bigint>(dimension).fill(0n);
      const all = second.listSubsets(vector.m, vector.t);
      const streams = vector.contributions.map(({ router, seeds }) =>
        all.map((piece, i) => second.keystream(vector, router, piece, seeds[i], bits, dimension).words),
      );
      const ciphertexts = vector.contributions.map(({ values }, i) =>
        [values.map(BigInt), ...streams[i]].reduce(add, zero),
      );
      expect(ciphertexts.map((words) => second.packWords(words, bits))).toEqual(
        vector.contributions.map(({ ciphertext }) => ciphertext),
      );
      expect(second.packWords(ciphertexts.reduce(add, zero), bits)).toBe(vector.ciphertext_sum);
      const pieceSums = all.map((piece, k) => ({
        piece,
        sum: second.packWords(streams.map((list) => list[k]).reduce(add, zero), bits),
      }));
      expect(pieceSums).toEqual(vector.piece_sums);
      const sums = zero.map((_, k) => vector.contributions.reduce((sum, { values }) => sum + BigInt(values[k]), 0n));
      expect(vector.sum.map(BigInt)).toEqual(sums);
      expect(sums.every((value) => BigInt.asIntN(bits, value) === value)).toBe(true);
    }
  });

  it('reproduces the piece sums in lattice.json', () => {
    type Case = PadContext & { contributions: { router: string; seeds: string[] }[]; piece_sum: string };
    const { cases } = load<{ cases: Case[] }>('lattice.json');
    expect(cases.length).toBeGreaterThan(2);
    for (const vector of cases) {
      const dimension = vector.piece_sum.length / 4;
      const streams = vector.contributions.map(
        ({ router, seeds }) => second.keystream(vector, router, 0, seeds[0], 16, dimension, 2).words,
      );
      const sums = Array.from({ length: dimension }, (_, i) =>
        streams.reduce((sum, words) => BigInt.asUintN(16, sum + words[i]), 0n),
      );
      expect(second.packWords(sums, 16)).toBe(vector.piece_sum);
    }
  });

  it('reproduces messages.json', () => {
    interface File {
      hashes: { name: string; label: string; parts: string[]; digest: string }[];
      groups: { epoch_hash: string; cluster: string; round: number; router: string; groups: number; group: number }[];
    }
    const { hashes, groups } = load<File>('messages.json');
    for (const { label, parts, digest } of hashes)
      expect(
        hex(
          second.labelledHash(
            label,
            parts.map((part) => ({ hex: part })),
          ),
        ),
      ).toBe(digest);
    for (const vector of groups) {
      const digest = second.labelledHash('group', [
        { hex: vector.epoch_hash },
        { text: vector.cluster },
        { number: vector.round },
        { text: vector.router },
      ]);
      expect(Number(BigInt(`0x${hex(digest.subarray(0, 6))}`) % BigInt(vector.groups))).toBe(vector.group);
    }
  });

  it('reproduces sealing.json', () => {
    interface Case {
      suite: string;
      member: number;
      secret_key: string;
      public_key: string;
      ephemeral_secret_key: string;
      info: string;
      aad: string;
      plaintext: string;
      encapsulation: string;
      ciphertext: string;
    }
    const file = load<{ fleet: string; router: string; epoch_hash: string; config_hash: string; cases: Case[] }>(
      'sealing.json',
    );
    expect(file.cases).toHaveLength(4);
    for (const vector of file.cases) {
      expect(hex(second.message('sealed-seeds', [{ text: file.fleet }]))).toBe(vector.info);
      const aad = second.message('box', [
        { hex: file.epoch_hash },
        { hex: file.config_hash },
        { text: file.router },
        { number: vector.member },
      ]);
      expect(hex(aad)).toBe(vector.aad);
      expect(hex(derivePublicKey(unhex(vector.secret_key)))).toBe(vector.public_key);
      expect(hex(derivePublicKey(unhex(vector.ephemeral_secret_key)))).toBe(vector.encapsulation);
      const open = (context: Buffer) =>
        openBox(
          unhex(vector.secret_key),
          unhex(vector.encapsulation),
          unhex(vector.info),
          context,
          unhex(vector.ciphertext),
        );
      expect(hex(open(aad))).toBe(vector.plaintext);
      expect(() => open(Buffer.concat([aad, Buffer.of(0)]))).toThrow();
    }
  });
});
