/** Reports that SECAGG_DATA_DIR moves a node's data, which the owner could otherwise omit from a volume or a backup. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readServiceSetUp } from './local-set-up';
import { getConfigPath } from './node-directory';

const LEDGER_FILE = 'router.db';

/** Returns a warning until the node has created its ledger in the variable's directory. */
export function warnAboutDataOverride(directory: string): string[] {
  if (!process.env.SECAGG_DATA_DIR) return [];
  const config = getConfigPath(directory);
  const { dataDir: actual } = readServiceSetUp(process.env, config);
  const { dataDir: configured } = readServiceSetUp({}, config);
  if (!actual || !configured || actual === configured || existsSync(join(actual, LEDGER_FILE))) return [];
  const effect = `SECAGG_DATA_DIR overrides dataDir in ${config}, so the node stores its privacy ledger in ${join(actual, LEDGER_FILE)}`;
  return [
    existsSync(join(configured, LEDGER_FILE))
      ? `${effect}, and ignores its existing data; to continue with that data, set SECAGG_DATA_DIR to ${configured}`
      : `${effect}, and not in ${configured}; put ${actual} on persistent storage, back it up, and always start the node with this variable`,
  ];
}
