/**
 * The `decision` command, which verifies a round's decision proof from an untrusted source and can deliver it to a node
 * that missed it.
 */
import { command } from '../command';
import { authorityOption, cluster } from '../authority/directory/fleet-lookup';
import { positiveCount, serviceUrl, parseOutputFile } from '../parse';
import { tokenFile } from '../services';
import { runVerification } from '../verification/verdict';
import { verifyDecision } from '../verification/decision';
import { ROUND_FORMS } from '../terminal/forms/rounds';

export const decisionCommand = () =>
  command(
    'decision',
    "verify a quorum's decision on a round using only the authority's key; exits with status 0 if the " +
      'proof is valid, and 1 otherwise',
    ROUND_FORMS.decision,
  )
    .argument('[file or url]', 'proof file, or URL of a coordinator or router-node (default: standard input)')
    .option(...authorityOption)
    .option('--cluster <name>', "cluster name (default: the one in the URL, or the fleet's only cluster)", cluster)
    .option('--round <n>', 'round number; required if the URL does not include it', positiveCount)
    .option('--out <file>', 'save the verified proof to this file', parseOutputFile)
    .option('--send <url>', 'send the verified proof to this router-node', serviceUrl)
    .addOption(tokenFile())
    .action((where, options, output) =>
      runVerification(['verified', 'NOT VERIFIED'], () => verifyDecision(where, options, (text) => output.err(text))),
    );
