/** Makes calls within a spending limit, and stores their answers so that a later run does not pay for them again. */
import { backoffDelay, pause } from '@secagg/client';
import { type Answer, type CallFailure, type ChatRequest, describeCallFailure } from '@secagg/comparison';
import { type GatewayClient } from '@secagg/gateway-client';
import { Database } from '@secagg/journal/sqlite';
import { hashJson } from './prompt-file';

const MIGRATIONS = [
  {
    number: 1,
    // `usd` is the call's highest cost until the gateway has responded, so a killed run errs on the safe side.
    sql: `CREATE TABLE call (id INTEGER PRIMARY KEY, gateway TEXT NOT NULL, hash TEXT NOT NULL, usd REAL NOT NULL, answer TEXT);
      CREATE INDEX call_by_hash ON call (hash);`,
  },
];
const MAX_ATTEMPTS = 8;
const BACKOFF = { firstMs: 1000, mostMs: 60_000 };

export interface PaidCallOptions {
  readonly gateway: GatewayClient;
  readonly maxUsd: number;
  /** Prevents further calls. Calls in progress finish, because the provider bills them anyway. */
  readonly signal: AbortSignal;
  readonly notify: (message: string) => void;
}

export class PaidCalls {
  /** Includes earlier runs through the same gateway. */
  spentUsd: number;
  private readonly database: Database;
  private readonly inProgress = new Set<Promise<unknown>>();
  /** After a rate limit, all calls wait until this time. */
  private resumeAtMs = 0;

  constructor(
    path: string,
    private readonly options: PaidCallOptions,
  ) {
    this.database = Database.open(path, MIGRATIONS);
    this.spentUsd = this.readSpending();
  }

  /** @throws the reason of the signal if it aborts */
  async call(model: string, request: ChatRequest): Promise<Answer | CallFailure> {
    const hash = hashJson([this.options.gateway.baseUrl, model, request]);
    const stored = this.database.get('SELECT answer FROM call WHERE hash = ? AND answer IS NOT NULL', hash);
    if (stored) return JSON.parse(stored[0] as string) as Answer;
    for (let attempt = 1; ; attempt++) {
      const result = await this.callWithinLimit(hash, model, request);
      if (!('problem' in result) || result.problem !== 'rate_limit' || attempt === MAX_ATTEMPTS) return result;
      const delayMs = result.retryAfterMs ?? backoffDelay(BACKOFF, attempt, 1);
      if (this.resumeAtMs <= performance.now())
        this.options.notify(`${describeCallFailure(result)}; waiting ${Math.ceil(delayMs / 1000)} s.`);
      this.resumeAtMs = Math.max(this.resumeAtMs, performance.now() + delayMs);
    }
  }

  close(): void {
    this.database.close();
  }

  private async callWithinLimit(hash: string, model: string, request: ChatRequest): Promise<Answer | CallFailure> {
    const { gateway, maxUsd, signal } = this.options;
    for (;;) {
      while (this.resumeAtMs > performance.now()) await pause(this.resumeAtMs - performance.now(), signal);
      signal.throwIfAborted();
      if (this.spentUsd + gateway.getMaxCost(model, request) <= maxUsd) break;
      if (this.inProgress.size === 0) return { problem: 'budget', model, usd: 0 };
      // A call usually costs far less than its reservation.
      await Promise.race(this.inProgress);
    }
    const call: Promise<Answer | CallFailure> = this.reserveAndCall(hash, model, request).finally(() =>
      this.inProgress.delete(call),
    );
    this.inProgress.add(call);
    return call;
  }

  private async reserveAndCall(hash: string, model: string, request: ChatRequest): Promise<Answer | CallFailure> {
    const { gateway } = this.options;
    const reservedUsd = gateway.getMaxCost(model, request);
    this.database.insert('call', { gateway: gateway.baseUrl, hash, usd: reservedUsd });
    const [id] = this.database.get('SELECT last_insert_rowid()')!;
    this.spentUsd += reservedUsd;
    const result = await gateway.complete(model, request);
    const answer = 'problem' in result ? null : JSON.stringify(result);
    this.database.run('UPDATE call SET usd = ?, answer = ? WHERE id = ?', result.usd, answer, id);
    this.spentUsd = Number((this.spentUsd - reservedUsd + result.usd).toFixed(12));
    return result;
  }

  private readSpending(): number {
    return Number(this.database.get('SELECT total(usd) FROM call WHERE gateway = ?', this.options.gateway.baseUrl)![0]);
  }
}
