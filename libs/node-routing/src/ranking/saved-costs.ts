import { pause } from '@secagg/client';
import { type BillLedger } from '@secagg/routing/internal';
import { type Logger } from 'pino';
import { type RoutingJobs } from '../host';

/** A crash loses the updates of at most this interval. */
const SAVE_INTERVAL_MS = 60_000;

/** Restores what the node has learned from bills, and then saves it regularly and once more when the signal aborts. */
export async function saveCostsRegularly(
  profiles: BillLedger['profiles'],
  store: Pick<RoutingJobs, 'loadCosts' | 'saveCosts'>,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  let saved: string | undefined;
  const synchronize = async (): Promise<void> => {
    try {
      if (saved === undefined) profiles.restore((saved = (await store.loadCosts()) ?? '[]'));
      const text = profiles.serialize();
      if (text !== saved) await store.saveCosts(text);
      saved = text;
    } catch (error) {
      log.warn({ error }, 'failed to load or save the learned costs; retrying later');
    }
  };
  await synchronize();
  do {
    await pause(SAVE_INTERVAL_MS, signal).catch(() => undefined);
    await synchronize();
  } while (!signal.aborted);
}
