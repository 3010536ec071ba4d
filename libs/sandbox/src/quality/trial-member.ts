/** A member of a simulated fleet that is not measured. Its trial depends only on published rounds, so it needs no priors. */
import { type ParsedRequest } from '@secagg/routing';
import {
  drawIndex,
  limitTrialModels,
  type PublishedPriors,
  tabulateTrial,
  TRIAL_FRACTION,
} from '@secagg/routing/internal';
import { type Uniform } from '../random';
import { type FleetSettings } from './fleet-settings';
import { type Prompt } from './workload';

export class TrialMember {
  private readonly tables = new Map<string, readonly number[]>();
  private readonly allowed: string[] | undefined;

  constructor(
    private readonly request: ParsedRequest,
    private readonly published: PublishedPriors,
    private readonly random: Uniform,
    { maxCostRatio, scoredShare }: Pick<FleetSettings, 'maxCostRatio' | 'scoredShare'>,
  ) {
    this.allowed =
      maxCostRatio === undefined ? undefined : limitTrialModels(request, maxCostRatio, TRIAL_FRACTION * scoredShare);
  }

  /** Returns the same draw as `StudyRouter.decide` if a scored request is in the trial, and otherwise undefined. */
  decide({ task }: Prompt): { model: string; trialCoin: number } | undefined {
    const trialCoin = this.random();
    if (trialCoin >= TRIAL_FRACTION) return undefined;
    const table =
      this.tables.get(task) ?? tabulateTrial({ ...this.request, task }, this.published, undefined, this.allowed);
    this.tables.set(task, table);
    return { model: this.request.candidates[drawIndex(table, this.random)], trialCoin };
  }
}
