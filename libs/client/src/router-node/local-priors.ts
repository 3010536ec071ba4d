/** In-process ranking for gateways. Priors are fetched when they change, so ranking needs no HTTP request. */
import { randomBytes } from 'node:crypto';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { indexPriors, type PriorIndex, type PriorsPack, type RankAnswer } from '@secagg/priors';
import { type RouteRequest, routeRequestSchema } from '@secagg/routing';
import { matchCandidateNames } from '@secagg/routing/internal/decide/candidate-names';
import { scoreCandidates } from '@secagg/routing/internal/score/scoring';
import { checkAbortSignal, checkObject, createTypeError } from '@secagg/schema/internal/bytes';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type RouterNodeClient } from './router-node-client';

/** Long-poll duration. Many proxies time out requests after 30 seconds. */
const WAIT_MS = 25_000;
const RETRY_MS = 2_000;

const uniform = (): number => randomBytes(6).readUIntBE(0, 6) / 2 ** 48;

/**
 * Caches a node's priors, so that a gateway can rank models without a network request.
 * @example
 * ```ts
 * import { LocalPriors, RouterNodeClient } from '@secagg/client';
 *
 * const node = new RouterNodeClient({ url: 'http://127.0.0.1:8500' });
 * const priors = new LocalPriors(node);
 * await priors.refresh();
 * console.log(priors.rank({ task: 'code', candidates: ['gpt-4o', 'gpt-4o-mini'] }).best);
 * await node.close();
 * ```
 */
export class LocalPriors {
  private cached: { readonly pack: PriorsPack; readonly index: PriorIndex; readonly etag: string } | undefined;

  /** @throws SecaggError `invalid` if the client is missing */
  constructor(private readonly client: Pick<RouterNodeClient, 'priors'>) {
    if (typeof client?.priors !== 'function') throw createTypeError('client', 'a RouterNodeClient', client);
  }

  /** The cached priors pack, or undefined before the first fetch. */
  get pack(): PriorsPack | undefined {
    return this.cached?.pack;
  }

  /**
   * Fetches a newer pack, waiting up to `waitMs` for one.
   * @returns Whether a newer pack was fetched.
   * @throws Any error from the client. The cached pack is then unchanged.
   */
  async refresh(waitMs = 0, signal?: AbortSignal): Promise<boolean> {
    const found = await this.client.priors(
      { waitMs, ...(this.cached ? { etag: this.cached.etag } : {}) },
      { timeoutMs: waitMs + 10_000, signal },
    );
    if (found) this.cached = { ...found, index: indexPriors(found.pack.priors) };
    return found !== undefined;
  }

  /**
   * Keeps the priors up to date until the signal is aborted. The cached pack stays in use while the node is
   * unreachable.
   */
  async follow(signal: AbortSignal): Promise<void> {
    checkObject('signal', signal);
    checkAbortSignal('signal', signal);
    while (!signal.aborted) {
      try {
        await this.refresh(WAIT_MS, signal);
      } catch {
        await pause(RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  /**
   * Scores the candidates as `POST /v1/rank` does, but without a network request. The result does not depend on what
   * only the node tracks: model health, conversations, exploration, observed bills and the spending ceiling. Before
   * the first fetch, all models have the same prior.
   * @throws ZodError if the request is invalid.
   */
  rank(request: RouteRequest): RankAnswer {
    const parsed = matchCandidateNames(routeRequestSchema.parse(request));
    const findPrior = (model: string) => this.cached?.index.get(joinKey(model, parsed.task));
    const { ranking } = scoreCandidates(parsed, findPrior, uniform, this.pack?.fleet_advice);
    const best = ranking[0].model;
    return { ranking, best, ...(parsed.taken !== undefined && { agrees: parsed.taken === best }) };
  }
}
