import { command } from '../command';
import { serviceUrl } from '../parse';
import { tokenFile } from '../services';
import { fetchStatus } from '../status/service-status';
import { DIAGNOSIS_FORMS } from '../terminal/forms/diagnosis';

export const statusCommand = () =>
  command(
    'status',
    'summarise a fleet, a parent of cohorts or a node; exits with status 0 if it is well, 2 ' +
      'if it needs attention, and 1 if it is unreachable',
    DIAGNOSIS_FORMS.status,
  )
    .argument('[url]', "URL of the service (default: the fleet's coordinator, or else the local node)", serviceUrl)
    .addOption(tokenFile())
    .action((url, options, output) => fetchStatus(url, options.tokenFile, output));
