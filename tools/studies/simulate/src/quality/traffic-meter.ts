/** Compares the requests that routers served while they were learning with sending them all to the default model. */
import { type Prompt, Tally } from '@secagg/sandbox/quality/workload';

/** The smallest day for which the spending ceiling makes its promise. */
const WINDOW_REQUESTS = 1000;

export interface TrafficResult {
  /** The differences from the default model, in points. */
  readonly correct_gain: number;
  readonly net_gain: number;
  /** The bill as a multiple of the default model's. */
  readonly cost_ratio: number;
  /** The highest such multiple over any 1,000 consecutive requests of one router, or 0 if there were fewer. */
  readonly peak_cost_ratio: number;
}

export class TrafficMeter {
  private readonly chosen = new Tally();
  private readonly baseline = new Tally();
  /** For each router, the running totals of its bill and of the default model's. */
  private readonly totals: { usd: number[]; defaultUsd: number[] }[] = [];
  private peak = 0;

  constructor(private readonly defaultModel: number) {}

  add(prompt: Prompt, model: number, router: number): void {
    this.chosen.add(prompt, model);
    this.baseline.add(prompt, this.defaultModel);
    const { usd, defaultUsd } = (this.totals[router] ??= { usd: [0], defaultUsd: [0] });
    const last = usd.length;
    usd.push(usd[last - 1] + prompt.costUsd[model]);
    defaultUsd.push(defaultUsd[last - 1] + prompt.costUsd[this.defaultModel]);
    const first = last - WINDOW_REQUESTS;
    if (first >= 0) this.peak = Math.max(this.peak, (usd[last] - usd[first]) / (defaultUsd[last] - defaultUsd[first]));
  }

  summarise(answerUsd: number): TrafficResult {
    const chosen = this.chosen.summarise(answerUsd);
    const baseline = this.baseline.summarise(answerUsd);
    return {
      correct_gain: chosen.correct - baseline.correct,
      net_gain: chosen.net - baseline.net,
      cost_ratio: chosen.usd_per_1000 / baseline.usd_per_1000,
      peak_cost_ratio: this.peak,
    };
  }
}
