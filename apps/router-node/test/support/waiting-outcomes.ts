import { openNodeTables } from './own-sums';
import { type NodeHandle } from './use-test-node';
import { readWaiting } from './stored-observations';

/** Stops the node, and returns the observations that wait for a round. */
export async function readWaitingObservations(node: NodeHandle): Promise<ReturnType<typeof readWaiting>> {
  const keys = Object.keys(await node.waiting());
  await node.stop();
  const tables = openNodeTables(node.environment());
  const observations = readWaiting(tables, keys);
  tables.close();
  return observations;
}

/** Stops the node, and returns the sorted outcomes that wait for a round, by model. */
export async function readWaitingOutcomes(node: NodeHandle): Promise<Record<string, string[] | undefined>> {
  const outcomes: Record<string, string[]> = {};
  for (const { model, success } of await readWaitingObservations(node))
    outcomes[model] = [...(outcomes[model] ?? []), success ? 'success' : 'failure'].sort();
  return outcomes;
}
