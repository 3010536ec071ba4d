/** Finds the changes of a cluster's members in the participants that its published results list. */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { MemberTracker } from '@secagg/regressions/member-changes';
import { SecaggError } from '@secagg/schema';
import { type MemberChange } from '@secagg/schema/internal/regression-report';
import * as z from 'zod';
import { type RoundStore } from '../store/round-store';

const resultSchema = z.object({
  signal: z.object({ timestamp: z.iso.datetime() }),
  participants: z.array(z.string()).min(1),
  robust: z.object({ discarded_groups: z.array(z.object({ routers: z.array(z.string()) })) }).optional(),
  implausible: z.never().optional(),
});

function parseResult(text: string): z.infer<typeof resultSchema> | undefined {
  try {
    return resultSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** Groups change in every round, so the routers of a discarded group have not stopped contributing. */
const listRouters = ({ participants, robust }: z.infer<typeof resultSchema>): string[] => [
  ...participants,
  ...(robust?.discarded_groups.flatMap(({ routers }) => routers) ?? []),
];

/**
 * Skips a result that is implausible or unreadable, because the rounds around it show every lasting change. It also
 * skips a robust result that withholds every pair, because that result lists no participants.
 * @param rounds the numbers of published rounds, in ascending order
 */
export async function readMemberChanges(
  store: Pick<RoundStore, 'signal'>,
  cluster: string,
  rounds: readonly number[],
  signal: AbortSignal,
): Promise<MemberChange[]> {
  const tracker = new MemberTracker();
  for (const round of rounds) {
    if (signal.aborted) throw new SecaggError('unavailable', 'the request was cancelled, or the service is stopping');
    const result = parseResult((await store.signal(roundKey(cluster, round))) ?? '');
    if (result) tracker.add(Date.parse(result.signal.timestamp), listRouters(result));
    await yieldToEventLoop();
  }
  return tracker.listChanges();
}
