import { command } from './command';
import { tokenFile } from '../requests/clients';
import { fetchStatus } from '../status/service-status';
import { DIAGNOSIS_FORMS } from '../terminal/forms/diagnosis';
import { targetUrl } from '../base/parameter-roles';
import { READER } from '../target/scope';
import { FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';

export const statusCommand = () =>
  command(
    'status',
    'summarise a fleet, a parent of cohorts or a node; exits with status 0 if it is well, 2 ' +
      'if it needs attention, and 1 if it is unreachable',
    DIAGNOSIS_FORMS.status,
    { ...READER, coversEach: true },
  )
    .argument('[url]', "URL of the service (default: the fleet's coordinator, or else the local node)", targetUrl)
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .action((url, options, output, target) => fetchStatus(target, url, options, output));
