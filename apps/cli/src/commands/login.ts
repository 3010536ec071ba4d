/** The `login` commands, which manage dashboard logins in a coordinator's `loginsFile`. */
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { type LoginRole, loginRoles } from '@secagg/host/public-files';
import { command, group } from './command';
import { findOperatorDirectory } from '../fleet-directory/fleet-lookup';
import { CommandError } from '../base/output';
import { oneOf } from '../base/parse';
import { createLoginLink } from '../authority/signing/login-link';
import { addLogin, removeLogin } from '../credentials/logins';
import { OPERATION_FORMS } from '../terminal/forms/operations';
import { fleetDir, operatorOption, urlArgument, WITH_OR_WITHOUT_KEY } from '../fleet-directory/fleet-options';
import { parseOutputFile, withRole } from '../base/parameter-roles';
import { OPERATOR } from '../target/scope';

const fileOption = [
  '--file <file>',
  "the coordinator's loginsFile (SECAGG_LOGINS_FILE)",
  withRole('place', parseOutputFile),
] as const;

const WITHOUT_FLEET =
  "a login link for the coordinator needs an operator's key, so run this command on the maintainer's machine, or " +
  "pass the fleet directory with --dir; for a link to a node's page, run secagg status in a terminal on that node";

export const loginCommand = () =>
  group(
    'login',
    "manage logins to a coordinator's dashboard",
    command(
      'add',
      'create a token and print it once; replaces any existing token with this name',
      OPERATION_FORMS['login add'],
    )
      .argument('<name>', 'name of the user or client')
      .requiredOption(...fileOption)
      .option(
        '--role <role>',
        `${loginRoles.join(' or ')}; an operator can also start rounds`,
        oneOf<LoginRole>(...loginRoles),
        'viewer',
      )
      .action((name, { file, role }) => addLogin(file, name, role)),
    command('remove', 'revoke a token and end its sessions immediately', OPERATION_FORMS['login remove'])
      .argument('<name>', 'name of the login')
      .requiredOption(...fileOption)
      .action((name, { file }) => removeLogin(file, name)),
    command(
      'link',
      'print a secret, single-use login link for a fleet operator, valid for about a minute',
      OPERATION_FORMS['login link'],
      OPERATOR,
    )
      .argument(...urlArgument)
      .option(...operatorOption)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(async (url, { operator }, _output, target) => {
        const advice = operator !== undefined || target.fleet.findRecord() ? undefined : WITHOUT_FLEET;
        const { shown, socketPath } = parseServiceUrl(target.coordinatorUrl(url, advice));
        if (socketPath !== undefined)
          throw new CommandError('a browser cannot connect to a Unix socket; pass the http or https URL');
        return { link: await createLoginLink(shown, findOperatorDirectory(operator, target.fleet, advice)) };
      }),
  );
