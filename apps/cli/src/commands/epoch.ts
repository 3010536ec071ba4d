import { command, group } from '../command';
import { operatorOption, urlArgument } from '../authority/directory/fleet-lookup';
import { positiveCount } from '../parse';
import { tokenFile, withCoordinator } from '../services';
import { fetchCurrentEpoch, startEpoch } from '../rounds/epochs';
import { ROUND_FORMS } from '../terminal/forms/rounds';

export const epochCommand = () =>
  group(
    'epoch',
    'manage committee epochs',
    command('start', 'start a new committee epoch and wait until all members have signed', ROUND_FORMS['epoch start'])
      .argument(...urlArgument)
      .option(...operatorOption)
      .option('--wait-s <n>', 'seconds to wait', positiveCount, 60)
      .action((url, { operator, waitS }, output) =>
        withCoordinator(url, { operator }, (client) => startEpoch(client, operator, waitS, (text) => output.err(text))),
      ),
    command('show', 'show the active epoch, as reported by the coordinator', ROUND_FORMS['epoch show'])
      .argument(...urlArgument)
      .addOption(tokenFile())
      .action((url, credentials) =>
        withCoordinator(url, credentials, async (client) => (await fetchCurrentEpoch(client)) ?? { epoch: null }),
      ),
  );
