import { pause } from '@secagg/client';
import { MINUTE_MS } from '@secagg/schema/internal';
import { type Logger } from 'pino';

/** A crash loses the updates of at most this interval. Saving each would add a disk write to every request. */
const SAVE_INTERVAL_MS = MINUTE_MS;

/** Calls `save` immediately, then regularly, and once more when the signal aborts. */
export async function saveRegularly(subject: string, log: Logger, signal: AbortSignal, save: () => Promise<void>) {
  const warn = (error: unknown): void => log.warn({ error }, `failed to load or save ${subject}; retrying later`);
  await save().catch(warn);
  do {
    await pause(SAVE_INTERVAL_MS, signal).catch(() => undefined);
    await save().catch(warn);
  } while (!signal.aborted);
}
