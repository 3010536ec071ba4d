/** A recommended fleet whose rounds are six hours apart, with seeded traffic for models that change over time. */
import { type BrowserContext } from 'playwright-core';
import { type RewardObservation } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { formatPageLink } from '../../../apps/cli/src/node/page-link';
import { Fleet } from '../../support/fleet';
import { type OpenedPage, openPage } from './browser';

export const ROUND_INTERVAL_MS = 6 * HOUR_MS;
export const SERVICES = ['coordinator', 'node'] as const;
export type Service = (typeof SERVICES)[number];

/** One router's requests for one pair in one round. The latency and the price are medians. */
export interface PairTraffic {
  readonly model: string;
  readonly task: string;
  readonly requests: number;
  readonly success: number;
  readonly quality: number;
  readonly latencyS: number;
  readonly usdPerMillion: number;
  /** The share of the successful requests that have a score. */
  readonly scoredShare?: number | undefined;
}

const SCORED_SHARE = 0.2;
const BATCH_SIZE = 2000;

export class ModelFleet extends Fleet {
  private readonly random = uniform(174);
  private readonly gaussian = gaussianFrom(this.random);

  /** The nodes that report traffic and take part in rounds. A router's index is its position in this list. */
  private readonly contributors = [...this.ids];

  async startWith(models: readonly string[], tasks: readonly string[]): Promise<void> {
    const schedule = `--every-s ${ROUND_INTERVAL_MS / 1000}`;
    await this.start({ options: `--models ${models.join()} --tasks ${tasks.join()} ${schedule}` });
  }

  /** Reports the traffic to each node, and waits until the first node serves the round's result. */
  async publish(listTraffic: (router: number) => readonly PairTraffic[]): Promise<void> {
    for (const [router, id] of this.contributors.entries()) {
      const rows = listTraffic(router).flatMap((pair) => Array.from({ length: pair.requests }, () => this.draw(pair)));
      while (rows.length > 0) await this.node(id).client.postObservations(rows.splice(0, BATCH_SIZE));
    }
    const round = await this.runRound(this.contributors);
    await eventually('the result', async () => (await this.status(this.ids[0])).signal_round === round);
  }

  /** Admits a new node, which skips the next round. */
  async admit(id: string): Promise<void> {
    await this.enrol([id]);
    await this.startNode(id);
    await this.waitForNodes();
  }

  /** Stops a router without revoking it, and gives its index to an admitted node. */
  async replace(router: number, id: string): Promise<void> {
    await this.stopNode(this.contributors[router]);
    this.contributors[router] = id;
  }

  /** Opens a service's page with a query. Both pages are opened through a login link. */
  async openDashboard(context: BrowserContext, service: Service, query = ''): Promise<OpenedPage> {
    const [id] = this.ids;
    const link = new URL(
      service === 'node'
        ? formatPageLink(this.node(id).url, this.readNodeToken(id))
        : String((await this.operate('login link')).link),
    );
    link.search = query;
    return openPage(context, link.href);
  }

  private draw(pair: PairTraffic): RewardObservation {
    const { model, task, success, quality, latencyS, usdPerMillion, scoredShare = SCORED_SHARE } = pair;
    const isSuccess = this.random() < success;
    return {
      model,
      task,
      success: isSuccess,
      latency_s: latencyS * Math.exp(0.5 * this.gaussian()),
      tokens: 1000,
      output_tokens: 300,
      cost_usd: (usdPerMillion / 1000) * Math.exp(0.2 * this.gaussian()),
      ...(isSuccess && this.random() < scoredShare && { quality: Number(this.random() < quality) }),
    };
  }
}
