/** Carries out the core's draws, with a key, connections and a queue that private tests never use. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type ChatRequest, MAX_REQUEST_BYTES } from '@secagg/comparison/chat';
import { type GatewayClient } from '@secagg/gateway-client';
import { type FeatureHost } from '@secagg/node-feature/main';
import { type AdmittedDraw } from '@secagg/node-feature/worker';
import { type DrawOutcome } from '@secagg/node-feature/pair-draw/ledger';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type SharingSettings } from '../settings';
import { comparePair } from './compare-pair';
import { type SharingCounts, type SharingJobs, type SharingSummary } from './worker';

/** The limit on the prompt does not cover the definitions of tools. */
const MAX_REQUEST_LENGTH = 2 * MAX_REQUEST_BYTES;
/** Bounds the memory. It is reached only if several days' comparisons are drawn within minutes. */
const MAX_PENDING = 500;
const STATUS_INTERVAL_MS = 1000;
const PRICE_INTERVAL_MS = { missing: 5000, known: 5 * MINUTE_MS };
const STOP_GRACE_MS = 3000;

const TASK = { name: 'shared_comparisons', impact: 'the verdicts of shared comparisons are not stored or counted' };

export class SharingService {
  /** The store's counts, which are only displayed. */
  counts: SharingCounts | undefined;
  /** Why some model cannot be called. */
  priceProblem: string | undefined;
  readonly pending = new Set<Promise<void>>();
  private firstPrices: Promise<void> | undefined;

  constructor(
    private readonly host: Pick<FeatureHost<SharingSettings, SharingJobs>, 'config' | 'jobs' | 'random' | 'tasks'>,
    private readonly gateway: GatewayClient,
  ) {}

  /** Returns immediately, because the gateway is waiting for its response. */
  add({ draws, counts }: SharingSummary): void {
    this.counts = counts;
    for (const draw of draws) {
      const work: Promise<void> = this.compare(draw)
        .catch((): DrawOutcome => ({ failure: 'internal_error', usd: this.host.config.shareMaxPriceUsd }))
        .then((outcome) => this.save(draw.id, outcome))
        .then(() => void this.pending.delete(work));
      this.pending.add(work);
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    const prices = this.followPrices(signal);
    while (!signal.aborted) {
      const readCounts = async () => (this.counts = await this.host.jobs.describe());
      await this.host.tasks.attempt(TASK, readCounts, { signal });
      await sleep(STATUS_INTERVAL_MS, signal);
    }
    const timer = setTimeout(() => void this.gateway.close(), STOP_GRACE_MS);
    await Promise.all(this.pending);
    clearTimeout(timer);
    await Promise.all([this.gateway.close(), prices]);
  }

  private async compare({ request, pair }: AdmittedDraw): Promise<DrawOutcome> {
    if (request === undefined) return { failure: 'request_failed', usd: 0 };
    if (request.length > MAX_REQUEST_LENGTH) return { failure: 'too_large', usd: 0 };
    if (this.pending.size >= MAX_PENDING) return { failure: 'queue_full', usd: 0 };
    await (this.firstPrices ??= this.refreshPrices());
    const { config, random } = this.host;
    const [challenger, baseline] = pair.models;
    const pairing = { challenger, baseline, judge: config.compareJudge, nonce: Buffer.from(random(6)).toString('hex') };
    return comparePair(JSON.parse(request) as ChatRequest, pairing, this.gateway, config.shareMaxPriceUsd);
  }

  private save(id: number, outcome: DrawOutcome): Promise<void> {
    const settle = async () => (this.counts = await this.host.jobs.settle({ id, outcome }));
    return this.host.tasks.runUntilDone(TASK, settle, `draw ${id}`);
  }

  private async followPrices(signal: AbortSignal): Promise<void> {
    await (this.firstPrices ??= this.refreshPrices());
    for (;;) {
      await sleep(this.priceProblem ? PRICE_INTERVAL_MS.missing : PRICE_INTERVAL_MS.known, signal);
      if (signal.aborted) return;
      await this.refreshPrices();
    }
  }

  private async refreshPrices(): Promise<void> {
    const { compareJudge, shareModels } = this.host.config;
    const cause = (await this.gateway.refreshPrices()) ?? 'the gateway reports no price';
    const unpriced = [...new Set([...shareModels, compareJudge])].filter((model) => !this.gateway.prices.has(model));
    this.priceProblem = unpriced.length > 0 ? `cannot use ${unpriced.join(', ')}, because ${cause}` : undefined;
  }
}

const sleep = (ms: number, signal: AbortSignal): Promise<void> => pause(ms, signal).catch(() => undefined);
