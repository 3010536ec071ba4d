/**
 * The combined knowledge of the coordinator and t-1 members leaves a router's vector undetermined. They lack exactly
 * one seed of each honest router, and for any candidate vector some keystream in its place explains everything that
 * they see, including the published sums. With t members, the vector can be recovered.
 */
import { unpack, WordSum } from '@secagg/crypto/internal/pad/words';
import { type SubsetMask } from '@secagg/schema';
import { contributionMessage } from '@secagg/schema/internal/messages/round';
import { type OpenedViews } from '../src/core/member/check-views';
import { type LocalMember } from '../src/local/local-member';
import { openedBy } from './support/open-round';
import { quietFleet, random, Scenario } from './support/scenario';

const subsets = <T>(items: readonly T[], size: number): T[][] =>
  size === 0 ? [[]] : items.flatMap((item, i) => subsets(items.slice(i + 1), size - 1).map((rest) => [item, ...rest]));

describe.each([
  [1, 1],
  [3, 2],
  [4, 2],
  [7, 3],
  [10, 4],
])('with %i members and threshold %i', (size, threshold) => {
  const scenario = new Scenario(quietFleet(size, threshold, Math.max(size, 2))).contribute().finish();
  const { fleet } = scenario;
  const { verified: round, headers } = scenario.round;
  const { dimension } = round;
  const bits = round.config.layout.word_bits;
  const modulus = 2 ** bits;
  const mod = (value: number): number => ((value % modulus) + modulus) % modulus;
  const buildVector = (compute: (i: number) => number): Float64Array =>
    Float64Array.from({ length: dimension }, (_, i) => mod(compute(i)));

  const opened = new Map<LocalMember, OpenedViews>(fleet.members.map((member) => [member, openedBy(scenario, member)]));
  const ciphertext = (i: number): Float64Array =>
    unpack(
      contributionMessage.decode(
        fleet.coordinator.contributions(scenario.key).get(headers[i].header.router) as Uint8Array,
      ).ciphertext,
      bits,
      dimension,
    );
  /** Returns the seeds of contribution i that these members hold between them. */
  const pooled = (members: readonly LocalMember[], i: number): Map<SubsetMask, Uint8Array> =>
    new Map(members.flatMap((member) => [...((opened.get(member) as OpenedViews).seeds[i] ?? [])]));
  const keystream = (i: number, seeds: Iterable<[SubsetMask, Uint8Array]>): Float64Array => {
    const sum = new WordSum(dimension, bits);
    for (const [piece, seed] of seeds) sum.addKeystream(round.pad(headers[i].header.router).streamKey(piece, seed));
    return unpack(sum.toPacked(), bits, dimension);
  };
  const [victim, other] = [0, 1];
  const truth = scenario.createVector(
    fleet.routers.find((router) => router.identity.id === headers[victim].header.router) ?? fleet.routers[0],
  );

  it('lets any t members recover the vector', () => {
    for (const members of subsets(fleet.members, threshold)) {
      const seeds = pooled(members, victim);
      expect([...seeds.keys()].sort((a, b) => a - b)).toEqual(round.epoch.pieces);
      const stream = keystream(victim, seeds);
      const y = ciphertext(victim);
      expect(buildVector((i) => y[i] - stream[i])).toEqual(buildVector((i) => truth[i]));
    }
  });

  it('leaves every vector consistent with the view of any t-1 members', () => {
    for (const members of subsets(fleet.members, threshold - 1)) {
      const mask = members.reduce((sum, member) => sum | (1 << (opened.get(member) as OpenedViews).member), 0);
      const known = [victim, other].map((i) => pooled(members, i));
      for (const seeds of known) expect(round.epoch.pieces.filter((piece) => !seeds.has(piece))).toEqual([mask]);

      const [y, yOther] = [victim, other].map(ciphertext);
      const [stream, streamOther] = [victim, other].map((i) => keystream(i, known[i]));
      // Build an arbitrary candidate by shifting the victim's vector and shifting another honest router's vector in the
      // opposite direction.
      const shift = buildVector(() => Buffer.from(random(6)).readUIntBE(0, 6));
      const missing = (ys: Float64Array, ks: Float64Array, x: Float64Array): Float64Array =>
        buildVector((i) => ys[i] - ks[i] - x[i]);
      const otherTruth = scenario.createVector(
        fleet.routers.find((router) => router.identity.id === headers[other].header.router) ?? fleet.routers[1],
      );
      const real = [missing(y, stream, truth), missing(yOther, streamOther, otherTruth)];
      const candidate = [
        missing(
          y,
          stream,
          buildVector((i) => truth[i] + shift[i]),
        ),
        missing(
          yOther,
          streamOther,
          buildVector((i) => otherTruth[i] - shift[i]),
        ),
      ];
      // The real keystreams come from the seeds that the coalition lacks.
      expect(real).toEqual(
        [victim, other].map((i) =>
          keystream(
            i,
            [...pooled(fleet.members, i)].filter(([piece]) => piece === mask),
          ),
        ),
      );
      // Both the real and the candidate vectors explain the published piece sum, and therefore the published sum of the
      // round.
      expect(buildVector((i) => candidate[0][i] + candidate[1][i])).toEqual(
        buildVector((i) => real[0][i] + real[1][i]),
      );
      expect(candidate[0]).not.toEqual(real[0]);
      const published = unpack(
        scenario.transcript.pieces.find((entry) => entry.piece === mask)?.words as Uint8Array,
        bits,
        dimension,
      );
      const rest = headers.slice(2).map((_, k) =>
        keystream(
          k + 2,
          [...pooled(fleet.members, k + 2)].filter(([piece]) => piece === mask),
        ),
      );
      expect(
        buildVector((i) => rest.reduce((sum, words) => sum + words[i], candidate[0][i] + candidate[1][i])),
      ).toEqual(published);
    }
  });
});

it('uses distinct seeds for every router and every round', () => {
  const fleet = quietFleet(4, 2, 4);
  const seen = new Set<string>();
  let count = 0;
  for (let i = 0; i < 3; i++) {
    const scenario = new Scenario(fleet).contribute().finish();
    for (const seeds of openedBy(scenario, fleet.members[0]).seeds)
      for (const seed of seeds?.values() ?? []) {
        seen.add(Buffer.from(seed).toString('hex'));
        count++;
      }
  }
  expect(seen.size).toBe(count);
});
