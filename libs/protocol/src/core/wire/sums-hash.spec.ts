import { sumsHash } from './bindings';

const bytes = (value: number) => new Uint8Array(32).fill(value);
const round = { config: { round: 1 }, configHash: bytes(0x11) } as unknown as Parameters<typeof sumsHash>[0];
const decision = {
  hash: bytes(0x33),
  body: { kind: 'ready', groups: [{ group: 2 }, { group: 4 }] },
} as unknown as Parameters<typeof sumsHash>[1];
const sums = [
  { group: 2, words: Uint8Array.of(1, 2, 3) },
  { group: 4, words: Uint8Array.of(4, 5, 6) },
];

it('matches the test vector in docs/design/protocol.md', () => {
  expect(Buffer.from(sumsHash(round, decision, sums)).toString('hex')).toBe(
    '921a5cb15765bd5310b07f0a5a1497964417c05ea03c29930420cbe6a2acf41f',
  );
});

it('rejects sums that do not match the decided groups in order', () => {
  for (const others of [[], [sums[0]], [sums[1], sums[0]], [...sums, sums[1]]])
    expect(() => sumsHash(round, decision, others)).toThrow(expect.objectContaining({ code: 'invalid' }));
});
