/** Declares what `secagg doctor` can find in a service's setup. Any severity above `note` is a fault. */
import { defineCondition } from '@secagg/conditions/condition';
import { settingName } from '@secagg/host/settings/setting';

/** The party that runs the service. */
export type Owner = 'node_owner' | 'operator';

interface Facts {
  readonly owner: Owner;
  readonly detail: string;
}

const getDetail = ({ detail }: Pick<Facts, 'detail'>): string => detail;

export const nodeWithoutFixes = defineCondition<{
  readonly owner: Owner;
  readonly versions: string;
  readonly end: string;
}>({
  reason: 'versions',
  title: 'Node.js is out of support',
  summary: 'This version of Node.js no longer gets security fixes.',
  severity: 'note',
  detail: ({ versions, end }) => `${versions}; this version of Node.js has had no security fixes since ${end}`,
  remedies: ({ owner }) => [
    { actor: owner, text: 'install a current LTS version of Node.js, and restart the service' },
  ],
});

const SETTINGS_FIXES = {
  invalid: 'correct this setting',
  missing: 'set SECAGG_CONFIG=FILE, or pass --coordinator or --litellm',
  no_program: 'pass the command that starts the service',
  silent_exit: 'run the command directly to see why',
};

interface SettingsFacts extends Facts {
  readonly cause: keyof typeof SETTINGS_FIXES;
  /** Advice that precedes the general fix. */
  readonly advice?: string;
}

export const badSettings = defineCondition<SettingsFacts>({
  reason: 'settings',
  title: 'A setting is missing or invalid',
  summary: 'A setting is missing or invalid.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner, cause, advice }) =>
    (advice ? [advice, `or ${SETTINGS_FIXES[cause]}`] : [SETTINGS_FIXES[cause]]).map((text) => ({
      actor: owner,
      text,
    })),
});

const defineKeyCondition = (reason: string, title: string, summary: string) =>
  defineCondition<Facts & { readonly hasWrongMode: boolean }>({
    reason,
    title,
    summary,
    severity: 'broken',
    detail: getDetail,
    remedies: ({ owner, hasWrongMode }) => [
      {
        actor: owner,
        text: hasWrongMode
          ? "change the file's mode or owner as shown above"
          : 'replace the file, or correct the path in the setting',
      },
    ],
  });

export const badIdentityKey = defineKeyCondition(
  'identity_key',
  'The identity key is unusable',
  'The identity key is unusable.',
);
export const badAuthorityKey = defineKeyCondition(
  'authority_key',
  "The authority's key is unusable",
  "The authority's key is unusable.",
);

export const dataDirectoryReadOnly = defineCondition<{ readonly owner: Owner; readonly path: string }>({
  reason: 'data_folder',
  title: 'The data directory is not writable',
  summary: 'The data directory is not writable.',
  severity: 'broken',
  detail: ({ path }) => `${path} is not writable by this user`,
  remedies: ({ owner }) => [
    { actor: owner, text: `make the service's user its owner (chown), or set ${settingName('dataDir')}` },
  ],
});

export const diskFull = defineCondition<{ readonly owner: Owner; readonly path: string }>({
  reason: 'disk_full',
  title: 'The disk is full',
  summary: 'The disk of the data directory has no free space.',
  severity: 'broken',
  detail: ({ path }) => `the disk of ${path} has no free space`,
  remedies: ({ owner }) => [{ actor: owner, text: 'free up space, or enlarge the volume' }],
});

export const portTaken = defineCondition<Facts & { readonly setting: 'port' | 'socketPath' }>({
  reason: 'port_taken',
  title: 'The port is unavailable',
  summary: 'The port or socket is unavailable.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner, setting }) => [{ actor: owner, text: `stop that process, or change ${settingName(setting)}` }],
});

export const clockOff = defineCondition<Facts>({
  reason: 'clock_off',
  title: 'The clocks disagree',
  summary: "The clock differs from the coordinator's.",
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner }) => [
    { actor: owner, text: "synchronise this machine's clock with NTP" },
    { actor: 'operator', text: "synchronise the coordinator's clock if this one is correct" },
  ],
});

export const noSpareRouter = defineCondition<{ readonly needed: number }>({
  reason: 'no_spare_router',
  title: 'The fleet has no spare router',
  summary: 'A cluster has exactly its minimum of routers.',
  severity: 'note',
  detail: ({ needed }) => `a round needs all ${needed} routers of the cluster, so it aborts if one node is down`,
  remedies: () => [
    {
      actor: 'operator',
      text: 'add a router, or lower both --min-participants in the policy and minParticipantsPerGroup in the plan',
    },
  ],
});

export const scheduleDoesNotFit = defineCondition<Pick<Facts, 'detail'>>({
  reason: 'schedule',
  title: 'The schedule does not fit the budget',
  summary: 'The budget does not cover the schedule.',
  severity: 'broken',
  detail: getDetail,
  remedies: () => [
    { actor: 'operator', text: 'choose a schedule that fits the budget', command: ['privacy', 'plan', '--help'] },
  ],
});

export const backupUnchecked = defineCondition<{ readonly detail: string; readonly isDisabled: boolean }>({
  reason: 'backup_unchecked',
  title: 'The daily backup is not confirmed',
  summary: 'The daily backup is disabled, or this user cannot check it.',
  severity: 'note',
  detail: getDetail,
  remedies: ({ isDisabled }) => [
    {
      actor: 'operator',
      text: isDisabled
        ? 'unless you make backups in another way, run `systemctl enable --now secagg-backup.timer` as root'
        : 'repeat this command as root',
    },
  ],
});
