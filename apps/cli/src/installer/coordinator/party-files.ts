/** Reads and checks the operator's copy of fleet/parties/coordinator. */
import { existsSync, readdirSync } from 'node:fs';
import { basename, isAbsolute, join, normalize, resolve } from 'node:path';
import { nextIdentityFile } from '@secagg/host/identity-file';
import { type Environment } from '@secagg/host/settings/read-settings';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { withoutNulls } from '@secagg/schema/internal/input';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { FleetDirectory, readAuthorityKey } from '../../fleet-directory/fleet-directory';
import { jsonText, readBytes, readJson } from '../../base/files';
import { CommandError } from '../../base/output';
import { type CoordinatorConfiguration } from '../../base/configuration-types';
import { COORDINATOR_SETTINGS, EXECUTABLE, ROLES, SETTINGS_DIRECTORY } from '../../system/layout';
import { type Plan } from '../plan';
import { toOneLine } from '../../system/machine';
import { withScratchFiles } from '../../system/system-files';

const SETTINGS_FILE = 'coordinator.json';
const SETTINGS_DEPTH = 2;

/** Only the coordinator itself validates the values. */
export type Settings = Partial<CoordinatorConfiguration>;

export interface PartyFiles {
  readonly directory: string;
  readonly settings: Settings;
  /** The keys and documents that the settings name. */
  readonly files: ReadonlyMap<string, Uint8Array>;
}

export function readSettings(file: string): Settings {
  const settings = withoutNulls(readJson(file), SETTINGS_DEPTH);
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new CommandError(`${file} must hold a JSON object`);
  return settings;
}

/** @param isInstalled allows a missing directory, because the guide deletes it after the installation */
export function readPartyFiles(
  plan: Plan,
  directory: string | undefined,
  isInstalled: boolean,
): PartyFiles | undefined {
  if (directory === undefined) return undefined;
  if (!existsSync(directory)) {
    if (!isInstalled) throw new CommandError(`${directory} does not exist`);
    plan.warnings.push(`${directory} does not exist, so the coordinator uses the files in ${SETTINGS_DIRECTORY}`);
    return undefined;
  }
  const names = readdirSync(directory);
  if (names.some((name) => name.startsWith('authority.key')))
    throw new CommandError(
      `${directory} has authority.key, with which an intruder on this server could admit nodes; copy only fleet/parties/coordinator to the server`,
    );
  if (!names.includes(SETTINGS_FILE))
    throw new CommandError(`${directory} has no ${SETTINGS_FILE}; pass a copy of fleet/parties/coordinator`);
  const authorityKey = resolve(directory, '../../authority.key');
  if (existsSync(authorityKey))
    plan.warnings.push(`${authorityKey} does not belong on the server, because an intruder could admit nodes with it`);
  const settings = readSettings(join(directory, SETTINGS_FILE));
  const present = listNamedFiles(settings).filter((name) => names.includes(name));
  return {
    directory,
    settings,
    files: new Map(present.map((name) => [name, readBytes(join(directory, name))])),
  };
}

/** Omits the monitor token, because the maintainer's user can read the source of the operator's copy. */
function listNamedFiles({ monitorTokenFile: _token, ...settings }: Settings): string[] {
  const names = ['certificate.cbor'];
  for (const [setting, value] of Object.entries(settings)) {
    if (!setting.endsWith('File') || typeof value !== 'string' || isAbsolute(value)) continue;
    const name = normalize(value);
    if (name !== basename(name))
      throw new CommandError(
        `${setting} in ${SETTINGS_FILE} must be an absolute path, or a file in the same directory`,
      );
    names.push(name, ...(setting === 'identityKeyFile' ? [nextIdentityFile(name)] : []));
  }
  return names;
}

const locateAuthorityKey = (directory: string, settings: Settings): string =>
  resolve(directory, String(settings.authorityKeyFile ?? 'authority.pub'));

/** Rejects files that do not belong with those in /etc/secagg, which a node with distributed keys also uses. */
export function checkSameFleet(plan: Plan, party: PartyFiles, installed: Settings | undefined): void {
  const { directory, settings, files } = party;
  const home = plan.machine.at(SETTINGS_DIRECTORY);
  const given = readAuthorityKey(locateAuthorityKey(directory, settings));
  const knownFile = locateAuthorityKey(home, installed ?? settings);
  const known = existsSync(knownFile) ? readAuthorityKey(knownFile) : given;
  // After a hand-over, the documents lead from the former key to the new one.
  if (!sameBytes(known, given) && !hasDocumentsOf(directory, known) && !hasDocumentsOf(home, given))
    throw new CommandError(
      `${directory} belongs to another fleet than ${SETTINGS_DIRECTORY}; to replace that fleet, run secagg service ` +
        `remove coordinator, and move ${SETTINGS_DIRECTORY}, ${ROLES.coordinator.directory} and its backups away`,
    );
  if (installed && JSON.stringify(installed.clusters) !== JSON.stringify(settings.clusters))
    plan.warnings.push(
      `${COORDINATOR_SETTINGS} stays, although the clusters in ${join(directory, SETTINGS_FILE)} differ`,
    );
  const name = normalize(String(settings.identityKeyFile));
  const [key, path] = [files.get(name), `${SETTINGS_DIRECTORY}/${name}`];
  if (!installed && key && plan.exists(path) && !plan.hasContent(path, key))
    throw new CommandError(`${path} already has another key; move it away if no other service uses it`);
}

function hasDocumentsOf(path: string, authorityKey: Uint8Array): boolean {
  const directory = new FleetDirectory(path);
  const [policy, roster] = [directory.document('policy'), directory.document('roster')];
  return !!policy && !!roster && unlessRefused(() => verifyFleet(authorityKey, { policy, roster })) !== undefined;
}

/**
 * Lets the coordinator check the files before they are installed, because a repetition would not replace them.
 * @param variables those of the service
 */
export function checkStart(plan: Plan, party: PartyFiles, variables: Environment, start: boolean): void {
  const { directory, settings, files } = party;
  const dataDir = resolve(directory, String(settings.dataDir ?? 'data'));
  const isAbandoned = !settings.databaseUrl && dataDir !== (variables.SECAGG_DATA_DIR || ROLES.coordinator.directory);
  if (start && isAbandoned && existsSync(join(dataDir, 'coordinator.db')))
    throw new CommandError(
      `the service would not use the database in ${dataDir}; install with --no-start, and then restore a backup of ` +
        'that database (docs/guide/recover.md, "The disk")',
    );
  // The runbook certifies the key of a lost server after this installation.
  if (!start && !existsSync(resolve(directory, String(settings.identityKeyFile)))) return;
  // The check uses private copies, because a transfer may have changed the files' modes.
  withScratchFiles(new Map([...files, [SETTINGS_FILE, jsonText({ ...settings, dataDir })]]), false, (scratch) => {
    const { status, stderr } = plan.machine.run([EXECUTABLE, 'coordinator', '--check-config'], {
      variables: { ...variables, SECAGG_CONFIG: join(scratch, SETTINGS_FILE) },
    });
    const cause = toOneLine(stderr.replace(/^coordinator: /, '').replaceAll(scratch, () => directory));
    if (status !== 0) throw new CommandError(`the coordinator cannot start with ${directory}: ${cause}`);
  });
}
