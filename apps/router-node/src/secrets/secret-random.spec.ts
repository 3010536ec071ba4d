import { drawId, drawUniform } from './secret-random';

/** Each block is filled with consecutive 32-bit numbers, so a word that is used twice can be recognised. */
jest.mock('node:crypto', () => {
  let next = 0;
  return {
    randomFillSync(block: Buffer) {
      for (let at = 0; at < block.length; at += 4) block.writeUInt32LE(next++, at);
    },
  };
});

it('uses each random byte once, also across blocks', () => {
  let lastUsed = -1;
  for (let i = 0; i < 1000; i++) {
    const coinStart = Math.floor(drawUniform() * 2 ** 32);
    const id = Buffer.from(drawId(12), 'base64url');
    expect(coinStart).toBeGreaterThan(lastUsed);
    expect(id.readUInt32LE(0)).toBeGreaterThan(coinStart + 1);
    lastUsed = id.readUInt32LE(8);
  }
});
