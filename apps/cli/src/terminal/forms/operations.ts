/** The terminal forms of the commands for keys, logins, backups and settings. */
import { type settingRows } from '@secagg/host/settings/read-settings';
import { type createNextIdentity, type sealIdentity } from '../../credentials/identity-keys';
import { type addLogin, type removeLogin } from '../../credentials/logins';
import { hide, ownText, type TerminalForms } from '../form';
import { repeatOptions, suggest } from '../suggestions';

type SettingRow = ReturnType<typeof settingRows>[number];
type NextIdentity = Awaited<ReturnType<typeof createNextIdentity>>;
type SealedIdentity = ReturnType<typeof sealIdentity>;
type AddedLogin = Awaited<ReturnType<typeof addLogin>>;
type RemovedLogin = Awaited<ReturnType<typeof removeLogin>>;

interface LoginLink {
  readonly link: string;
}

export const OPERATION_FORMS = {
  completion: ownText,
  settings: (rows: readonly SettingRow[], invocation) => ({
    verbatim: rows.map(formatSetting).join('\n'),
    next: ["list a service's settings", suggest(invocation, 'router-node --settings')],
  }),
  'identity create': () => ({
    title: 'Generated a private key.',
    next: ["send the public key to the fleet's authority, for `secagg fleet issue --public-key`"],
  }),
  'identity next': ({ promoted }: NextIdentity) => ({
    title: promoted
      ? 'Replaced the old private key with the certified one, and generated the next key. Both files have changed.'
      : 'Generated the next private key.',
    next: [
      "restart any service that uses these files, and send the public key to the fleet's authority, for `secagg fleet renew --public-key`",
    ],
  }),
  'identity seal': ({ file }: SealedIdentity, invocation) => ({
    title: 'Encrypted the private key.',
    next: [
      'check that the store key decrypts it',
      suggest(invocation, 'identity show', file, ...repeatOptions(invocation, 'id', 'storeKey')),
    ],
  }),
  'identity change-store-key': () => ({
    title: 'Rotated the store key.',
    next: [
      'restart the service, save a copy of the new store key with your other key files, and delete the previous key ' +
        'when the log reports that this is safe',
    ],
  }),
  'identity show': () => ({
    title: 'You can share this public key.',
    next: ["send it to the fleet's authority if it needs a certificate"],
  }),
  'login add': ({ replaced }: AddedLogin) => ({
    title: replaced
      ? 'Replaced the existing login, which revokes its token and ends its sessions. The new token is secret, and is shown only once.'
      : 'Created the login. Its token is secret, and is shown only once.',
    fields: hide<AddedLogin>('replaced'),
    next: [
      "log in with the token; if this file is not yet the coordinator's loginsFile, first set that and restart it",
    ],
  }),
  'login remove': (_: RemovedLogin) => ({
    title: 'Removed the login.',
    fields: hide<RemovedLogin>('removed'),
    next: ['create a replacement with `secagg login add`, if you need one'],
  }),
  'login link': ({ link }: LoginLink) => ({
    fields: hide<LoginLink>('link'),
    verbatim: link,
    next: ['open this secret, single-use link in a browser within a minute'],
  }),
  backup: () => ({
    title: 'Wrote the backup.',
    next: ['copy the file to private storage on another machine; `secagg restore` reads it'],
  }),
  restore: () => ({ title: 'Restored the backup.', next: ['start the service, which compensates for the lost state'] }),
} satisfies TerminalForms;

const formatSetting = ({ variable, default: value, description }: SettingRow): string =>
  `${variable}${value ? ` (default: ${value})` : ''}\n  ${description}`;
