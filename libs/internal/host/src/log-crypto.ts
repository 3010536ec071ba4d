import { loadCryptoImplementation } from '@secagg/crypto/internal';
import { type Logger } from 'pino';

/** Logs which libraries perform the cryptography. A fallback is a warning, because it costs CPU time. */
export async function logCryptoImplementation(logger: Pick<Logger, 'info' | 'warn'>): Promise<void> {
  const { signatures, atRest, fallbackReasons } = await loadCryptoImplementation();
  if (fallbackReasons.length === 0) return logger.info('using sodium-native for signatures and stored secrets');
  logger.warn(
    { reasons: fallbackReasons },
    `using ${signatures} for signatures and ${atRest} for stored secrets, which gives the same results but needs ` +
      'more CPU time; install the optional dependencies if sodium-native supports this platform',
  );
}
