/** Reports that SECAGG_DATA_DIR moves a node's data, which the owner could otherwise omit from a volume or a backup. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readServiceSetUp } from './local-set-up';
import { getConfigPath } from './node-directory';

const LEDGER_FILE = 'router.db';

/** The caller's value of the variable, which a node that the caller starts would still receive. */
let callersDataDir: string | undefined;

/** Changes SECAGG_DATA_DIR for this command only. */
export function replaceDataVariable(variables: NodeJS.ProcessEnv, dataDir: string): void {
  callersDataDir ??= variables.SECAGG_DATA_DIR;
  variables.SECAGG_DATA_DIR = dataDir;
}

/** Returns a warning until the node has created its ledger in the variable's directory. */
export function warnAboutDataOverride(directory: string): string[] {
  const variable = callersDataDir ?? process.env.SECAGG_DATA_DIR;
  if (!variable) return [];
  const config = getConfigPath(directory);
  const { dataDir: actual } = readServiceSetUp({ ...process.env, SECAGG_DATA_DIR: variable }, config);
  const { dataDir: configured } = readServiceSetUp({}, config);
  if (!actual || !configured || actual === configured || existsSync(join(actual, LEDGER_FILE))) return [];
  const effect = `SECAGG_DATA_DIR overrides dataDir in ${config}, so the node stores its privacy ledger in ${join(actual, LEDGER_FILE)}`;
  return [
    existsSync(join(configured, LEDGER_FILE))
      ? `${effect}, and ignores its existing data; to continue with that data, set SECAGG_DATA_DIR to ${configured}`
      : `${effect}, and not in ${configured}; put ${actual} on persistent storage, back it up, and always start the node with this variable`,
  ];
}
