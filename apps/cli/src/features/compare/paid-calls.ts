/** Makes calls within a spending limit, and stores their answers so that a later run does not pay for them again. */
import { backoffDelay, pause } from '@secagg/coordinator-api/http/backoff';
import { type CallFailure, describeCallFailure } from '@secagg/comparison/call';
import { type Answer, type ChatRequest } from '@secagg/comparison/chat';
import { formatDollars } from '@secagg/comparison/format';
import { type GatewayClient } from '@secagg/gateway-client';
import { Database } from '@secagg/journal/sqlite';
import { hashJson } from './prompt-file';

const MIGRATIONS = [
  {
    number: 1,
    // `usd` is the call's highest cost until the gateway has responded, so a killed run errs on the safe side.
    // `input_tokens` is present only if `usd` was computed from the list price.
    sql: `CREATE TABLE call (id INTEGER PRIMARY KEY, gateway TEXT NOT NULL, model TEXT NOT NULL, hash TEXT NOT NULL,
        usd REAL NOT NULL, input_tokens REAL, output_tokens REAL, answer TEXT);
      CREATE INDEX call_by_hash ON call (hash);`,
  },
];
/** A lost response has the fewest attempts, because each one counts at its highest cost. */
const MAX_ATTEMPTS = { rateLimit: 8, outage: 5, lostResponse: 3 };
const BACKOFF = { firstMs: 1000, mostMs: 60_000 };
/** Wait at least this share of the backoff, so that `Retry-After: 0` does not use up all attempts immediately. */
const MIN_BACKOFF_SHARE = 1 / 8;

export interface PaidCallOptions {
  readonly gateway: GatewayClient;
  readonly maxUsd: number;
  /** Prevents further calls. Calls in progress finish, because the provider bills them anyway. */
  readonly signal: AbortSignal;
  readonly notify: (message: string) => void;
}

export class PaidCalls {
  /** Includes earlier runs through the same gateway. */
  spentUsd = 0;
  private readonly database: Database;
  /** The calls up to this id belong to earlier runs. */
  private readonly lastEarlierId: number;
  private readonly inProgress = new Set<Promise<unknown>>();
  /** After a rate limit or an outage, all calls wait until this time. */
  private resumeAtMs = 0;
  private hasGatewayAnswered = false;

  constructor(
    path: string,
    private readonly options: PaidCallOptions,
  ) {
    this.database = Database.open(path, MIGRATIONS);
    this.lastEarlierId = Number(this.database.get('SELECT max(id) FROM call')![0]);
    this.applyPrices();
    for (const [url, usd] of this.database.all('SELECT gateway, total(usd) FROM call WHERE usd > 0 GROUP BY gateway')) {
      if (url === options.gateway.baseUrl) this.spentUsd = Number(usd);
      else
        options.notify(
          `Earlier runs spent ${formatDollars(Number(usd))} through ${url as string}. This run uses another URL, so it ` +
            'neither reuses their answers nor counts them towards --max-usd.',
        );
    }
  }

  /** Returns the part of `spentUsd` that bought no answer. The gateway may have billed less. */
  readUnansweredUsd(): number {
    const sql = 'SELECT total(usd) FROM call WHERE gateway = ? AND answer IS NULL';
    return Number(this.database.get(sql, this.options.gateway.baseUrl)![0]);
  }

  /** @throws the reason of the signal if it aborts */
  async call(model: string, request: ChatRequest): Promise<Answer | CallFailure> {
    const hash = this.hashCall(model, request);
    const stored = this.database.get('SELECT answer, usd FROM call WHERE hash = ? AND answer IS NOT NULL', hash);
    if (stored) return { ...(JSON.parse(stored[0] as string) as Answer), usd: Number(stored[1]) };
    for (let attempt = 1; ; attempt++) {
      const result = await this.callWithinLimit(hash, model, request);
      if (!('problem' in result) || attempt >= this.getMaxAttempts(result)) return result;
      const backoffMs = backoffDelay(BACKOFF, attempt, 1);
      const delayMs = Math.max(result.retryAfterMs ?? backoffMs, MIN_BACKOFF_SHARE * backoffMs);
      if (this.resumeAtMs <= performance.now())
        this.options.notify(`${describeCallFailure(result)}; waiting ${Math.ceil(delayMs / 1000)} s.`);
      this.resumeAtMs = Math.max(this.resumeAtMs, performance.now() + delayMs);
    }
  }

  /** Forgets an earlier run's answer, but not its cost. Returns false if there is no such answer. */
  discard(model: string, request: ChatRequest): boolean {
    const sql = 'SELECT id FROM call WHERE hash = ? AND id <= ? AND answer IS NOT NULL';
    const stored = this.database.get(sql, this.hashCall(model, request), this.lastEarlierId);
    if (stored) this.database.run('UPDATE call SET answer = NULL WHERE id = ?', stored[0]);
    return Boolean(stored);
  }

  close(): void {
    this.database.close();
  }

  private hashCall(model: string, request: ChatRequest): string {
    return hashJson([this.options.gateway.baseUrl, model, request]);
  }

  private getMaxAttempts({ problem, usd }: CallFailure): number {
    if (problem === 'rate_limit') return MAX_ATTEMPTS.rateLimit;
    // Before the first answer, a wrong URL is more likely than an outage.
    if (problem !== 'unreachable' || !this.hasGatewayAnswered) return 1;
    return usd > 0 ? MAX_ATTEMPTS.lostResponse : MAX_ATTEMPTS.outage;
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
    this.database.insert('call', { gateway: gateway.baseUrl, model, hash, usd: reservedUsd });
    const [id] = this.database.get('SELECT last_insert_rowid()')!;
    this.spentUsd += reservedUsd;
    const result = await gateway.complete(model, request);
    if ('problem' in result) this.database.run('UPDATE call SET usd = ? WHERE id = ?', result.usd, id);
    else {
      const sql = 'UPDATE call SET usd = ?, input_tokens = ?, output_tokens = ?, answer = ? WHERE id = ?';
      const { usd, listedInputTokens = null, outputTokens } = result;
      this.database.run(sql, usd, listedInputTokens, outputTokens, JSON.stringify(result), id);
      this.hasGatewayAnswered = true;
    }
    this.spentUsd = Number((this.spentUsd - reservedUsd + result.usd).toFixed(12));
    return result;
  }

  /** Recomputes the costs that the gateway did not report, because the operator may have corrected a price. */
  private applyPrices(): void {
    const { baseUrl, prices } = this.options.gateway;
    const sql = `UPDATE call SET usd = input_tokens * ? + output_tokens * ?
      WHERE gateway = ? AND model = ? AND input_tokens IS NOT NULL`;
    for (const [model] of this.database.all('SELECT DISTINCT model FROM call')) {
      const price = prices.get(model as string);
      if (price) this.database.run(sql, price.inputUsdPerToken, price.outputUsdPerToken, baseUrl, model);
    }
  }
}
