/** Generates the test vectors of docs/design/protocol.md, "A minimum of routers per pair". */
import { getOpeningHash } from '@secagg/protocol/internal/core/round/openings';
import { getPresenceThreshold } from '@secagg/protocol/internal/core/round/pair-minimum';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { type Hex, type VectorFile } from './formats';

const DECISION_HASH = Uint8Array.from({ length: 32 }, (_, i) => i);
const SCALE = 12_800;
/** Each row has k, T, the size of the decided set, and the numerator and denominator of the variance. */
const CASES = [
  [3, 400, 6, 0, 1],
  [2, 400, 6, 1_000_000, 1],
  [3, 400, 6, 1_000_001, 1],
  [3, 403, 5, 91_539_393_939, 3],
  [5, 2500, 300, 2 ** 52 - 1, 65_537],
];

interface PresenceCase {
  readonly pair_minimum: PairMinimum;
  readonly size: number;
  readonly variance: { readonly numerator: number; readonly denominator: number };
  readonly threshold: number;
}

interface PresenceVectors extends VectorFile<PresenceCase> {
  readonly decision_hash: Hex;
  readonly presence_hash: Hex;
  readonly scale: number;
}

export const generatePresenceVectors = (): PresenceVectors => ({
  about:
    'docs/design/protocol.md, "A minimum of routers per pair". A pair is open if its sum of presence exceeds ' +
    '`threshold`. `size` is the number of contributions in the decided set',
  decision_hash: Buffer.from(DECISION_HASH).toString('hex'),
  presence_hash: Buffer.from(getOpeningHash(DECISION_HASH, 'presence')).toString('hex'),
  scale: SCALE,
  cases: CASES.map(([routers, requests, size, numerator, denominator]) => ({
    pair_minimum: { routers, requests },
    size,
    variance: { numerator, denominator },
    threshold: getPresenceThreshold({ routers, requests }, SCALE, { numerator, denominator }, size),
  })),
});
