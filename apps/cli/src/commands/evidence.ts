/** The `evidence` commands, which let anyone verify evidence of misbehaviour. */
import { command, group } from '../command';
import { authorityOption, readTrustedKey, urlArgument } from '../authority/directory/fleet-lookup';
import { tokenFile } from '../services';
import { runVerification } from '../verification/verdict';
import { listEvidence, checkEvidence } from '../verification/evidence';
import { ROUND_FORMS } from '../terminal/forms/rounds';

export const evidenceCommand = () =>
  group(
    'evidence',
    'verify evidence that a party violated the protocol',
    command(
      'list',
      'fetch and verify all evidence stored by a coordinator; exits with status 1 if any is invalid',
      ROUND_FORMS['evidence list'],
    )
      .argument(...urlArgument)
      .option(...authorityOption)
      .addOption(tokenFile())
      .action((url, { authority, ...credentials }) => listEvidence(url, credentials, readTrustedKey(authority))),
    command(
      'check',
      "verify evidence using only the authority's key; exits with status 0 if it is valid, and 1 otherwise",
      ROUND_FORMS['evidence check'],
    )
      .argument('[file or url]', 'evidence file, or its URL on a coordinator or router-node (default: standard input)')
      .option(...authorityOption)
      .addOption(tokenFile())
      .action((where, { authority, tokenFile: token }) =>
        runVerification(['proved', 'NOT PROVED'], () => checkEvidence(where, authority, token)),
      ),
  );
