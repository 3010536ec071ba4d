/** Compares each choice with the best model for its task. Regrets are in correct answers per request. */
import { measureByTask, type Prompt, Tally, type Workload } from '@secagg/sandbox/quality/workload';

export type Regrets = ReturnType<RegretMeter['summarise']>;

export class RegretMeter {
  /** The regret of each model, by task. */
  readonly byTask = new Map<string, number[]>();
  private readonly tally = new Tally();
  private readonly means = { all: 0, late: 0, secondHalf: 0 };
  private readonly counts = { all: 0, late: 0, secondHalf: 0 };

  /** @param halfTime the round in which the first router joins */
  constructor(
    workload: Workload,
    private readonly successWorthUsd: number,
    readonly halfTime: number,
  ) {
    for (const [task, results] of measureByTask(workload, successWorthUsd)) {
      const nets = results.map(({ net }) => net / 100);
      const regrets = nets.map((net) => Math.max(...nets) - net);
      this.byTask.set(task, regrets);
    }
  }

  readonly add = (prompt: Prompt, model: number, router: number, round: number): void => {
    const regret = (this.byTask.get(prompt.task) as number[])[model];
    this.tally.add(prompt, model);
    const addTo = (name: keyof typeof this.means) =>
      (this.means[name] += (regret - this.means[name]) / ++this.counts[name]);
    addTo('all');
    if (round >= this.halfTime) addTo('secondHalf');
    if (round === this.halfTime && router === 0) addTo('late');
  };

  summarise() {
    const { correct, usd_per_1000: costPer1000Usd } = this.tally.summarise(this.successWorthUsd);
    return { ...this.means, success: correct / 100, costPer1000Usd };
  }
}
