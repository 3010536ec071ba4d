/** Reads the committee's active epoch, and starts the next one. */
import { type CallOptions, type CoordinatorClient } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { CommandError } from '../base/output';
import { signRequest } from '../authority/signing/operator';
import { PollRetries } from './poll-retries';

export async function fetchCurrentEpoch(client: CoordinatorClient, call?: CallOptions) {
  const certificate = await client.currentEpoch(call);
  if (!certificate) return undefined;
  const { epoch, members, threshold, sealing_suite, not_after_ms } = epochMessage.decode(certificate.body);
  return {
    epoch: epoch as number,
    members: members.map(({ id }) => id),
    threshold,
    sealing_suite,
    not_after: new Date(not_after_ms).toISOString(),
  };
}

/** @param findOperator returns the operator's party directory */
export async function startEpoch(
  client: CoordinatorClient,
  findOperator: () => string,
  waitS: number,
  warn: (text: string) => void,
) {
  const before = (await fetchCurrentEpoch(client))?.epoch ?? 0;
  await client.startEpoch(await signRequest(findOperator(), { action: 'start-epoch' }));
  for (const polls = new PollRetries(waitS * 1000, warn); polls.remainingMs > 0; await pause(250)) {
    const now = await polls.send((call) => fetchCurrentEpoch(client, call));
    if (now && now.epoch > before) return now;
  }
  throw new CommandError(
    `the epoch was started, but not all members signed within ${waitS} s; check that the candidates are ` +
      'running, and start it again if the roster has changed since',
  );
}
