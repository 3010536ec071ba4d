/** The `identity` commands. A party that generates its own key never has to reveal it, even to the authority. */
import { command, group } from './command';
import {
  createIdentity,
  createNextIdentity,
  sealIdentity,
  rotateStoreKey,
  showIdentity,
} from '../credentials/identity-keys';
import { OPERATION_FORMS } from '../terminal/forms/operations';
import { destinationUrl, inputFile, parseOutputFile, placePath, withRole } from '../base/parameter-roles';
import { NO_TARGET } from '../target/scope';
import { fleetDir } from '../fleet-directory/fleet-options';

const STORE_KEY_OPTION = '--store-key <file>';
const keyFile = withRole('place', parseOutputFile);
const idOption = ['--id <id>', 'id of the party that owns the key; requires --store-key'] as const;

export const identityCommand = () =>
  group(
    'identity',
    "manage a party's signing key",
    command(
      'create',
      'generate a private key and print the public key to give to the fleet authority',
      OPERATION_FORMS['identity create'],
    )
      .argument('<file>', 'key file to create (mode 0600)', keyFile)
      .option(STORE_KEY_OPTION, "encrypt the key with the service's store key in this file", inputFile)
      .option(...idOption)
      .action(createIdentity),
    command(
      'next',
      'generate the next key; the party switches to it once the roster lists it',
      OPERATION_FORMS['identity next'],
      NO_TARGET,
    )
      .argument(
        '<file>',
        'private key file; the next key is written to FILE.next, and a certified key there first replaces FILE',
        keyFile,
      )
      .option(
        STORE_KEY_OPTION,
        'encrypt the next key with this store key; use it if the current key is sealed',
        inputFile,
      )
      .option(...idOption)
      .option(
        '--coordinator <url>',
        "coordinator that confirms the previous rotation (default: the party's own)",
        destinationUrl,
      )
      .addOption(fleetDir("fleet directory that names the coordinator and its key, if the party's files do not"))
      .action((file, options, _output, target) => createNextIdentity(file, { ...options, target })),
    command(
      'seal',
      'encrypt a private key that is unencrypted, or sealed under the previous store key',
      OPERATION_FORMS['identity seal'],
    )
      .argument('<file>', 'private key file', keyFile)
      .requiredOption('--id <id>', 'id of the party that owns the key')
      .requiredOption(STORE_KEY_OPTION, "the service's store key (32 bytes, mode 0600)", inputFile)
      .action(sealIdentity),
    command(
      'change-store-key',
      'rotate a store key; the service re-encrypts its secrets at its next start',
      OPERATION_FORMS['identity change-store-key'],
    )
      .argument('<file>', 'store key file; the old key is kept as FILE.previous until you delete it', keyFile)
      .action(rotateStoreKey),
    command('show', 'print the public key of a private key', OPERATION_FORMS['identity show'])
      .argument('<file>', 'private key file', placePath)
      .option(STORE_KEY_OPTION, 'store key, if the private key is sealed', inputFile)
      .option('--id <id>', 'id of the owner, if the private key is sealed')
      .action(showIdentity),
  );
