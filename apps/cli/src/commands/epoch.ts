import { command, group } from './command';
import { positiveCount } from '../base/parse';
import { tokenFile } from '../requests/clients';
import { fetchCurrentEpoch, startEpoch } from '../rounds/epochs';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import {
  FLEET_OR_NODE,
  fleetDir,
  operatorOption,
  urlArgument,
  WITH_OR_WITHOUT_KEY,
} from '../fleet-directory/fleet-options';
import { OPERATOR, READER } from '../target/scope';
import { findOperatorDirectory } from '../fleet-directory/fleet-lookup';

export const epochCommand = () =>
  group(
    'epoch',
    'manage committee epochs',
    command(
      'start',
      'start a new committee epoch and wait until all members have signed',
      ROUND_FORMS['epoch start'],
      OPERATOR,
    )
      .argument(...urlArgument)
      .option(...operatorOption)
      .option('--wait-s <n>', 'seconds to wait', positiveCount, 60)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action((url, { operator, waitS }, output, target) =>
        target.withCoordinator(url, { operator }, (client) =>
          startEpoch(
            client,
            () => findOperatorDirectory(operator, target.fleet),
            waitS,
            (text) => output.err(text),
          ),
        ),
      ),
    command('show', 'show the active epoch, as reported by the coordinator', ROUND_FORMS['epoch show'], READER)
      .argument(...urlArgument)
      .addOption(tokenFile())
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((url, credentials, _output, target) =>
        target.withCoordinator(
          url,
          credentials,
          async (client) => (await fetchCurrentEpoch(client)) ?? { epoch: null },
        ),
      ),
  );
