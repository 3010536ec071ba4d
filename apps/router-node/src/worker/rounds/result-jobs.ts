/** The store's service for the results of verified rounds, and for the priors and features that use them. */
import { type PriorOptions, type PublishedPriors } from '@secagg/priors';
import { computePublishedPriorsInSteps } from '@secagg/priors/internal/trial/published-priors';
import { type StoreParts } from '../store-parts';
import { type RoundsChange } from './verified-rounds';

export class ResultJobs {
  constructor(private readonly parts: StoreParts) {}

  learnRounds(change: RoundsChange): Promise<void> {
    const { jobs, verified } = this.parts;
    return jobs.once('routine', () => verified.learn(change));
  }

  /** Computes the priors that steer the trial. Other jobs run between the steps. */
  async publishedPriors(options: PriorOptions): Promise<PublishedPriors> {
    const { jobs, verified } = this.parts;
    const steps = await jobs.once('routine', () => computePublishedPriorsInSteps(verified.rounds, options));
    for (;;) {
      const step = await jobs.once('routine', () => steps.next());
      if (step.done) return step.value;
    }
  }

  runFeatureJob(call: readonly [feature: string, job: string, argument: unknown]): Promise<unknown> {
    const { jobs, tables } = this.parts;
    return jobs.once('routine', () => tables.features.runJob(...call));
  }
}
