/**
 * Decides which routed requests enter a round (docs/features/routing.md, "The trial"). A draw depends only on the
 * request, the settings, the published rounds and fresh coins. The routing feature carries it out.
 *
 * Without the trial, the fleet would learn nothing from routed traffic.
 * Routing every request by published priors instead would discard the node's scores, breakers and veto.
 */
import { type RankingNote } from '@secagg/node-feature/core-types';
import { type Trial } from '@secagg/node-feature/main';
import { type PriorOptions, priorOptionsSchema, type PublishedPriors } from '@secagg/priors';
import { drawTrial, type TrialRequest } from '@secagg/priors/internal/trial/draw';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observation-store';
import { drawUniform } from '../secrets/secret-random';
import { RankingIds } from '../store/observations/sample/ranking-ids';
import { TASKS } from '../tasks';

export class TrialService implements Trial {
  readonly priorOptions: PriorOptions;
  /** Undefined at startup and without a fleet, in which case there is no trial. */
  private published: PublishedPriors | undefined;
  private readonly ids: RankingIds;

  constructor(
    private readonly node: Pick<Node, 'config' | 'aliases' | 'context' | 'tasks'>,
    private readonly store: Pick<ObservationStore, 'addEligible' | 'publishedPriors'>,
  ) {
    this.ids = new RankingIds(node.context.identity.secretKey);
    this.priorOptions = priorOptionsSchema.parse({
      half_life_hours: node.config.priorHalfLifeHours,
      age_limit_hours: node.config.priorAgeLimitHours,
      min_mass: node.config.priorMinRequests,
    });
  }

  draw(request: TrialRequest): ReturnType<Trial['draw']> {
    const { scoredShare, maxCostRatio } = this.node.config;
    const resolveModel = (model: string) => this.node.aliases.model(model);
    const draw = drawTrial(request, drawUniform, {
      published: this.published,
      scoredShare,
      maxCostRatio,
      resolveModel,
    });
    const { isEligible, trialModel, trialCoin } = draw;
    // This call fails only if the store has stopped, and then the node exits anyway.
    if (isEligible) this.store.addEligible().catch(() => undefined);
    // The store's thread compares the id's time with the system clock.
    const createRankingId = (model: string, note?: RankingNote) =>
      this.ids.create(resolveModel(model), model === trialModel ? trialCoin : undefined, Date.now(), note);
    return { draw, createRankingId };
  }

  /** Recomputes the published priors. Only rounds may trigger this, so that its timing is independent of reports. */
  refresh(): void {
    const { config, tasks } = this.node;
    if (config.standalone) return;
    void tasks.runUntilDone(TASKS.trialPriors, async () => {
      this.published = await this.store.publishedPriors(this.priorOptions);
    });
  }
}
