/** Minimises a failing seed by removing the fault types and rounds that are not needed to reproduce the failure. */
import { calm, type Mix, selectMix } from '../faults/mix';
import { type SimulatorCommand } from '../options';
import { runSimulations, type Session } from '../session';
import { type Order } from '../worker';

/** @returns the exit status, which is 1 if the seed does not fail */
export async function shrink(
  { seed, mix, rounds, verified }: SimulatorCommand,
  session: Session,
  print: (text: string) => void,
): Promise<number> {
  const kinds = (Object.keys(calm) as (keyof Mix)[]).filter(
    (kind) => ({ ...selectMix(String(seed)), ...mix })[kind] > calm[kind],
  );
  const steps: ((order: Order) => Order)[] = [
    (order) => order,
    ...kinds.map((kind) => (order: Order) => ({ ...order, mix: { ...order.mix, [kind]: calm[kind] } })),
    ...[1, 2].map((fewer) => (order: Order) => ({ ...order, rounds: Math.min(fewer, order.rounds ?? fewer) })),
  ];
  let smallest: Order = { seed, mix, verified, ...(rounds === undefined ? {} : { rounds }) };
  let tried: Order | undefined;
  let problem: string | undefined;
  await runSimulations(
    { ...session, workers: 1 },
    () => {
      // Stop if the original seed passes, because there is nothing to minimise.
      if (tried && problem === undefined) return undefined;
      tried = steps.shift()?.(smallest);
      return tried;
    },
    ({ problems: [first] }) => {
      if (first === undefined || !tried) return;
      smallest = tried;
      problem = first;
    },
  );
  if (problem === undefined) {
    print(`seed ${seed} does not fail`);
    return 1;
  }
  const without = (Object.keys(smallest.mix ?? {}) as (keyof Mix)[]).join(',');
  const fewer = smallest.rounds === undefined ? '' : ` --rounds ${smallest.rounds}`;
  print(`FAILED: ${problem}`);
  print(
    `npm run simulator -- --seed ${seed}${without === '' ? '' : ` --without ${without}`}${fewer}${verified ? ' --verified' : ''} --trace`,
  );
  return 0;
}
