import { type CoordinatorClient, pause } from '@secagg/client';
import { epochMessage } from '@secagg/schema';
import { command, group } from '../command';
import { findOperatorDirectory, operatorOption, urlArgument } from '../authority/directory/fleet-lookup';
import { CommandError } from '../output';
import { positiveCount } from '../parse';
import { tokenFile, withCoordinator } from '../services';
import { signRequest } from '../authority/signing/operator';

export const epochCommand = () =>
  group(
    'epoch',
    'manage committee epochs',
    command('start', 'start a new committee epoch and wait until all members have signed')
      .argument(...urlArgument)
      .option(...operatorOption)
      .option('--wait-s <n>', 'seconds to wait', positiveCount, 60)
      .action((url, { operator, waitS }) =>
        withCoordinator(url, { operator }, async (client) => {
          const before = (await fetchCurrentEpoch(client))?.epoch ?? 0;
          await client.startEpoch(await signRequest(findOperatorDirectory(operator), { action: 'start-epoch' }));
          for (const deadline = Date.now() + waitS * 1000; Date.now() < deadline; await pause(250)) {
            const now = await fetchCurrentEpoch(client);
            if (now && now.epoch > before) return now;
          }
          throw new CommandError(
            `the epoch was started, but not all members signed within ${waitS} s; check that the candidates are ` +
              'running',
          );
        }),
      ),
    command('show', 'show the active epoch, as reported by the coordinator')
      .argument(...urlArgument)
      .addOption(tokenFile())
      .action((url, credentials) =>
        withCoordinator(url, credentials, async (client) => (await fetchCurrentEpoch(client)) ?? { epoch: null }),
      ),
  );

async function fetchCurrentEpoch(client: CoordinatorClient) {
  const certificate = await client.currentEpoch();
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
