import { loadAtRestImplementation } from '@secagg/crypto/internal/implementation';
import { logCryptoImplementation } from './log-crypto';

jest.mock('@secagg/crypto/internal/implementation', () => ({
  loadSignatureImplementation: () => ({ library: 'node:crypto', fallbackReasons: ['first'] }),
  loadAtRestImplementation: jest.fn(async () => ({ library: '@noble/ciphers', fallbackReasons: ['first', 'second'] })),
}));

const logger = { info: jest.fn(), warn: jest.fn() };
beforeEach(() => jest.clearAllMocks());

describe('without native libsodium', () => {
  it('loads no cipher for a service without a store key', async () => {
    await logCryptoImplementation(logger, {}, {});
    expect(loadAtRestImplementation).not.toHaveBeenCalled();
    expect(logger.warn.mock.calls).toEqual([
      [{ reasons: ['first'] }, expect.stringContaining('for signatures, which')],
    ]);
  });

  it.each([
    ['a file', { storeKeyFile: 'store.key' }, {}],
    ['the environment', {}, { SECAGG_STORE_KEY: '00' }],
  ])('names the cipher for a store key from %s', async (_, config, environment) => {
    await logCryptoImplementation(logger, config, environment);
    expect(logger.warn.mock.calls).toEqual([
      [{ reasons: ['first', 'second'] }, expect.stringContaining('and @noble/ciphers for stored secrets')],
    ]);
  });
});
