import { loadAtRestImplementation, loadSignatureImplementation } from '@secagg/crypto/internal/implementation';
import { type Logger } from 'pino';
import { STORE_KEY_VARIABLE } from './identity-file';
import { type Environment } from './settings/read-settings';

/** Logs which libraries perform a service's cryptography. A fallback is a warning, because it costs CPU time. */
export async function logCryptoImplementation(
  logger: Pick<Logger, 'info' | 'warn'>,
  { storeKeyFile }: { readonly storeKeyFile?: string | undefined },
  environment: Environment,
): Promise<void> {
  const signatures = loadSignatureImplementation();
  // A service without a store key encrypts no stored secrets.
  const hasStoreKey = storeKeyFile !== undefined || Boolean(environment[STORE_KEY_VARIABLE]);
  const atRest = hasStoreKey ? await loadAtRestImplementation() : undefined;
  const summary = `using ${signatures.library} for signatures${atRest ? ` and ${atRest.library} for stored secrets` : ''}`;
  const reasons = (atRest ?? signatures).fallbackReasons;
  if (reasons.length === 0) return logger.info(summary);
  logger.warn(
    { reasons },
    `${summary}, which gives the same results but needs more CPU time; ` +
      'install the optional dependencies if sodium-native supports this platform',
  );
}
