/** Lets a command in a node's container use the same data directory as the node. */
import { basename, dirname } from 'node:path';
import { findVolumeNode } from '@secagg/host';
import { replaceDataVariable } from '../node/data-override';
import { NEW_NODE_SETTINGS } from '../node/node-directory';
import { isOwnFile } from './local-service';

/** The image's SECAGG_DATA_DIR names the whole volume, so replace it with the directory in which the node has its data. */
export function selectVolumeData(variables: NodeJS.ProcessEnv): void {
  try {
    const node = findVolumeNode(variables);
    if (!node || !node.hasLedger || !isOwnFile(node.configFile)) return;
    // The commands find a node from its data only if that directory has its default name.
    if (dirname(node.dataDir) === node.directory && basename(node.dataDir) === NEW_NODE_SETTINGS.dataDir)
      replaceDataVariable(variables, node.dataDir);
  } catch {
    // The node reports an ambiguous or unreadable volume, and most commands do not depend on it.
  }
}
