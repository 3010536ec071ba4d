/**
 * Moves a fleet directory to the maintainer's user. Root reads the source, and that user writes the copy. The copy
 * receives its name only when it is complete, and the source is deleted only if the copy has all of its files.
 */
import { existsSync, lstatSync, readdirSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { createDirectories, syncPath } from '@secagg/host/disk';
import { getErrorMessage } from '@secagg/host/faults';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { readBytes, withFileLock } from '../../base/files';
import { CommandError } from '../../base/output';
import { changeDirectory, inspectDirectory } from '../accounts';
import { ROLES } from '../../system/layout';
import { type Plan } from '../plan';
import { type Machine } from '../../system/machine';
import { writeSystemFile } from '../../system/system-files';

const ROLE = ROLES.maintainer;
export const FLEET_PATH = `${ROLE.directory}/fleet`;
const DRAFT_PATH = `${FLEET_PATH}.installing`;

const contains = (directory: string, path: string): boolean =>
  existsSync(directory) && existsSync(path) && `${realpathSync(path)}/`.startsWith(join(realpathSync(directory), '/'));

/** Rejects a source whose deletion would remove more than a fleet directory, or work in the service's directory. */
export function checkSource(machine: Machine, source: string): void {
  const home = machine.at(ROLE.directory);
  if (!existsSync(source)) throw new CommandError(`${source} does not exist`);
  if (!lstatSync(resolve(source)).isDirectory())
    throw new CommandError(`${source} is a link or a file; pass the fleet directory itself, or a copy of it`);
  if (contains(home, source) || contains(source, home))
    throw new CommandError(
      `${source} overlaps ${ROLE.directory}; move the fleet directory elsewhere, such as to /root`,
    );
  if (contains(source, '.'))
    throw new CommandError(`${source} will be deleted, so run the command outside of that directory`);
}

/** Yields the relative paths of the files. It omits the lock file, because closing that file would release the lock. */
function* listFiles(source: string, prefix: string = ''): Generator<string> {
  for (const entry of readdirSync(join(source, prefix), { withFileTypes: true })) {
    const name = join(prefix, entry.name);
    if (entry.isDirectory()) yield* listFiles(source, name);
    else if (!entry.isFile()) throw new CommandError(`${join(source, name)} is neither a file nor a directory`);
    else if (name !== '.lock') yield name;
  }
}

/** Returns a file of the source that the copy lacks, or that has another content there. */
function findDifference(machine: Machine, source: string, copy: string): string | undefined {
  for (const name of listFiles(source)) {
    const path = join(machine.at(copy), name);
    const copied = inspectDirectory(machine, ROLE, () => existsSync(path) && readBytes(path));
    if (!copied || !sameBytes(copied, readBytes(join(source, name)))) return name;
  }
  return undefined;
}

export function planMove(plan: Plan, source: string): void {
  const { machine } = plan;
  const database = [...listFiles(source)].find((name) => name.endsWith('.db'));
  if (database !== undefined)
    throw new CommandError(
      `${join(source, database)} is a service's database, which the maintainer must not take; stop that service, and move its data out of ${source}`,
    );
  const copy = `copy ${resolve(source)} to ${FLEET_PATH} (owner ${ROLE.user}, modes 0600 and 0700)`;
  plan.add([copy, `verify the copy, and delete ${resolve(source)}`], () =>
    withFileLock(source, () => {
      copyFleet(machine, source);
      deleteSource(plan, source);
    }),
  );
}

function copyFleet(machine: Machine, source: string): void {
  const draft = machine.at(DRAFT_PATH);
  changeDirectory(machine, ROLE, () => rmSync(draft, { recursive: true, force: true }));
  for (const name of listFiles(source)) {
    const content = readBytes(join(source, name));
    changeDirectory(machine, ROLE, () => {
      for (const directory of createDirectories(dirname(join(draft, name)), 0o700)) syncPath(dirname(directory));
      writeSystemFile(join(draft, name), content, 0o600);
    });
  }
  const name = findDifference(machine, source, DRAFT_PATH);
  if (name !== undefined) throw new CommandError(`the copy of ${name} differs, so ${source} stays; repeat the command`);
  changeDirectory(machine, ROLE, (home) => {
    // A rename fails if its target is a directory that has files.
    renameSync(draft, machine.at(FLEET_PATH));
    syncPath(home);
  });
}

/** Handles a repeated command. An interrupted move can leave the whole source, or a part of it. */
export function planSourceRemoval(plan: Plan, source: string): void {
  const { machine } = plan;
  if (!existsSync(source)) {
    plan.warnings.push(`${source} does not exist, so the maintainer uses the fleet that is already in ${FLEET_PATH}`);
    return;
  }
  const [given, installed] = [statSync(source), statSync(machine.at(FLEET_PATH))];
  if (given.dev === installed.dev && given.ino === installed.ino) return;
  checkSource(machine, source);
  const name = findDifference(machine, source, FLEET_PATH);
  if (name !== undefined)
    throw new CommandError(
      `${FLEET_PATH} already has another fleet, or another state of this one (${name} differs); omit ${source} to ` +
        `use the installed directory, or stop ${ROLE.service} and move that directory away`,
    );
  plan.warnings.push(`${source} has nothing that the installed fleet lacks, so the command only deletes it`);
  plan.add([`delete ${resolve(source)}, whose files are all in ${FLEET_PATH}`], () => deleteSource(plan, source));
}

function deleteSource(plan: Plan, source: string): void {
  try {
    rmSync(source, { recursive: true });
  } catch (error) {
    plan.warnings.push(`delete ${source} yourself, because it has the authority's key: ${getErrorMessage(error)}`);
  }
}
