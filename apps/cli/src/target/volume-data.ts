/** Lets a command in a node's container use the same data directory as the node. */
import { join, resolve } from 'node:path';
import { findVolumeNode } from '@secagg/host/node-volume';
import { replaceDataVariable } from '../node/data-override';
import { NEW_NODE_SETTINGS } from '../node/node-directory';
import { isOwnFile } from './local-service';

/** The image's SECAGG_DATA_DIR names the whole volume, so replace it with the directory in which the node has its data. */
export function selectVolumeData(variables: NodeJS.ProcessEnv): void {
  try {
    const node = findVolumeNode(variables);
    if (!node || !node.hasLedger || !isOwnFile(node.configFile)) return;
    if (node.dataDir === resolve(variables.SECAGG_DATA_DIR as string)) return;
    replaceDataVariable(variables, node.dataDir);
    // The commands find a node from its data only if that directory is in its default place.
    if (node.dataDir !== join(node.directory, NEW_NODE_SETTINGS.dataDir)) variables.SECAGG_CONFIG = node.configFile;
  } catch {
    // The node reports an ambiguous or unreadable volume, and most commands do not depend on it.
  }
}
