/** The `total` command, which verifies a parent's totals by recomputing them from each round's proof. */
import { ParentClient } from '@secagg/client';
import { InvalidArgumentError } from 'commander';
import { command } from './command';
import { readAuthorityKey } from '../fleet-directory/fleet-directory';
import { publicKey, time, parseText } from '../base/parse';
import { readToken, tokenFile, withClient } from '../requests/clients';
import { runVerification } from '../verification/verdict';
import { verifyTotals } from '../verification/totals';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import { targetUrl, withRole } from '../base/parameter-roles';

export const totalCommand = () =>
  command(
    'total',
    "verify a parent's totals against its cohorts' authority keys; exits with status 0 if they are " +
      'correct, and 1 otherwise',
    ROUND_FORMS.total,
  )
    .argument('<url>', 'URL of the parent', targetUrl)
    .requiredOption('--parent-key <hex>', 'public key of the parent', publicKey)
    .requiredOption(
      '--authority <fleet=file...>',
      'authority.pub of each cohort; these are the only trusted inputs',
      withRole((text) => ({ kind: 'input', prefix: /^[^=]*=?/.exec(text)?.[0] }), authority),
    )
    .option('--after <time>', 'only totals after this time', time, 0)
    .option(
      '--without <fleet>',
      "verify the totals served to this fleet's router-nodes, which exclude the fleet's own rounds",
    )
    .addOption(tokenFile())
    .action((url, { tokenFile: file, ...options }) =>
      runVerification(['verified', 'NOT VERIFIED'], () =>
        withClient(new ParentClient({ url, token: file === undefined ? undefined : readToken(file) }), (client) =>
          verifyTotals(client, options),
        ),
      ),
    );

function authority(text: string, before: ReadonlyMap<string, Uint8Array> = new Map()): Map<string, Uint8Array> {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('It must have the form <fleet>=<authority.pub file>.');
  return new Map([...before, [text.slice(0, at), readAuthorityKey(parseText(text.slice(at + 1)))]]);
}
