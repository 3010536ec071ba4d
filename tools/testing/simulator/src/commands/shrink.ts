/** Minimises a failing seed by removing the fault types and rounds that are not needed to reproduce the failure. */
import { calm, type Mix, selectMix } from '../faults/mix';
import { formatCommand, type SimulatorCommand } from '../options';
import { runWorkers } from '../session';
import { type Order } from '../simulation';

/** @returns the exit status, which is 1 if the seed does not fail */
export async function shrink({ order }: SimulatorCommand): Promise<number> {
  const mix = { ...selectMix(String(order.seed)), ...order.mix };
  const kinds = (Object.keys(calm) as (keyof Mix)[]).filter((kind) => mix[kind] > calm[kind]);
  const [problem] = await runWorkers({ workers: 1 }, async (run) => {
    let last = (await run(order)).problems.at(0);
    if (last === undefined) return undefined;
    const attempt = async (smaller: Order): Promise<void> => {
      const { problems } = await run(smaller);
      if (problems.length > 0) [order, last] = [smaller, problems[0]];
    };
    for (const kind of kinds) await attempt({ ...order, mix: { ...order.mix, [kind]: calm[kind] } });
    for (const rounds of [1, 2]) if (rounds < (order.rounds ?? Infinity)) await attempt({ ...order, rounds });
    return last;
  });
  console.log(problem ? `FAILED: ${problem}\n${formatCommand(order)}` : `seed ${order.seed} does not fail`);
  return problem ? 0 : 1;
}
