/** Compares each choice with the best model for its task. Regrets are in correct answers per request. */
import { measureModel, type Prompt, Tally, type Workload } from '@secagg/sandbox/quality/workload';

export type Regrets = ReturnType<RegretMeter['summarise']>;

export class RegretMeter {
  /** The regret of each model, by task. */
  readonly byTask = new Map<string, number[]>();
  private readonly tally = new Tally();
  private readonly totals = { all: new Mean(), late: new Mean(), secondHalf: new Mean() };

  /** @param halfTime the round in which the first router joins */
  constructor(
    workload: Workload,
    private readonly successWorthUsd: number,
    readonly halfTime: number,
  ) {
    for (const task of new Set(workload.traffic.map((prompt) => prompt.task))) {
      const test = workload.traffic.filter((prompt) => prompt.task === task);
      const nets = workload.models.map((_, i) => measureModel({ ...workload, test }, i, successWorthUsd).net / 100);
      const regrets = nets.map((net) => Math.max(...nets) - net);
      this.byTask.set(task, regrets);
    }
  }

  readonly add = (prompt: Prompt, model: number, router: number, round: number): void => {
    const regret = (this.byTask.get(prompt.task) as number[])[model];
    this.tally.add(prompt, model);
    this.totals.all.add(regret);
    if (round >= this.halfTime) this.totals.secondHalf.add(regret);
    if (round === this.halfTime && router === 0) this.totals.late.add(regret);
  };

  summarise() {
    const { all, late, secondHalf } = this.totals;
    const { correct, usd_per_1000: costPer1000Usd } = this.tally.summarise(this.successWorthUsd);
    return { all: all.value, late: late.value, secondHalf: secondHalf.value, success: correct / 100, costPer1000Usd };
  }
}

class Mean {
  value = 0;
  private count = 0;

  add(value: number): void {
    this.value += (value - this.value) / ++this.count;
  }
}
