import { WordSum } from '@secagg/crypto/internal/pad/words';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { TaskRunner } from './tasks';

jest.mock('../rounds/round-driver', () => ({ publish: () => Promise.reject(new Error('cannot publish')) }));

it("wipes a replica's sum of ciphertexts even if publishing fails", async () => {
  const sum = new WordSum(1, 8);
  const round = { phase: 'decided', verified: { config: { groups: 1 }, cipher: () => ({ newSum: () => sum }) } };
  const runner = { store: { partialSums: async () => [{ group: 0, words: Uint8Array.of(7) }] } };
  const publishing = TaskRunner.prototype['publish'].call(runner, 'round', round as unknown as RoundState);
  await expect(publishing).rejects.toThrow('cannot publish');
  expect(sum.toPacked()).toEqual(Uint8Array.of(0));
});
