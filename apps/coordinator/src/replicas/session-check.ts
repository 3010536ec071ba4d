/**
 * Detects a pooler in transaction mode. Such a pooler runs a client's statements in any of its server sessions, which
 * may lack the settings of `beginSession`. Commits can then be asynchronous, and prepared statements can be missing.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type Pool } from 'pg';
import { type Logger } from 'pino';
import { summarise } from '../conditions/render';
import { sessionSettingsLost } from '../conditions/service-conditions';
import { createUnavailableError } from '../store/store-failures';
import { isOwnSession } from './connect';

export class SessionCheck {
  /** Stays set until a restart, because a connection never regains its settings, even if the pooler changes its mode. */
  private hasLostSettings = false;

  /** @param pools At least two, because the only client of a pooler may always receive the same session. */
  constructor(
    private readonly pools: readonly Pool[],
    private readonly logger: Pick<Logger, 'error'>,
  ) {}

  /**
   * Checks one idle connection of each pool, so that the check never waits behind other work.
   * @throws SecaggError `unavailable` if a query fails
   */
  async run(): Promise<void> {
    for (const pool of this.pools) {
      if (this.hasLostSettings || pool.idleCount === 0 || (await checkConnection(pool))) continue;
      this.hasLostSettings = true;
      const { reason, detail, action } = summarise(sessionSettingsLost());
      this.logger.error({ reason, action }, detail);
    }
  }

  listConditions(): Condition[] {
    return this.hasLostSettings ? [sessionSettingsLost()] : [];
  }
}

async function checkConnection(pool: Pool): Promise<boolean> {
  try {
    const client = await pool.connect();
    return await isOwnSession(client).finally(() => client.release());
  } catch (error) {
    throw createUnavailableError('cannot check the database session', error);
  }
}
