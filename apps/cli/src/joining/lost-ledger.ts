/** Prevents a node that replaces another from starting with a fresh privacy budget. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { getLedgerMarkerPath, readLedgerMarker, writeLedgerMarker } from '@secagg/host/ledger-marker';
import { type Predecessor } from '@secagg/schema/internal/messages/predecessor';
import { copyOwner } from '../base/files';
import { nonNegative } from '../base/parse';
import { DirectoryConflict } from '../node/directory-conflict';
import { NEW_NODE_SETTINGS, readLocalSetUp, readNodeSettings } from '../node/node-directory';

export const assumeSpentOption = [
  '--assume-spent-rho <rho>',
  'if the node replaces another or has lost its ledger: the most rho that was spent (default: the bound in the invitation, or the whole budget)',
  nonNegative,
] as const;

/** Describes a node whose name has had another key. */
interface Replacement {
  /** Whether the directory was configured for a fleet before. If it has a ledger, the node continues with it. */
  readonly isMember: boolean;
  /** Whether the predecessor ran under a key that this directory lacks. */
  readonly isSuperseded: boolean;
  /** Whether an earlier command has already used this invitation in the directory. */
  readonly isRepeated: boolean;
  readonly predecessor: Predecessor | undefined;
}

/**
 * Writes the marker from which the node learns that an earlier ledger may be missing, and returns warnings. The node
 * applies the marker only if it has no ledger. Neither a configuration nor a database file proves that it has one.
 */
export function recordLostLedger(
  directory: string,
  assumedRho: number | undefined,
  replacement?: Replacement,
): string[] {
  if (!replacement && assumedRho === undefined) return [];
  const predecessor = replacement?.predecessor;
  const setUp = readNodeSettings(directory) && readLocalSetUp(directory);
  const dataDir = setUp?.dataDir ?? join(directory, NEW_NODE_SETTINGS.dataDir);
  const keyFile = setUp?.identityKeyFile ?? join(directory, NEW_NODE_SETTINGS.identityKeyFile);
  if (existsSync(join(dataDir, 'router.db'))) {
    const marker = replacement && readLedgerMarker(keyFile);
    // A ledger that began under another key leaves a marker. A backup that was restored without its keys does not.
    const isForeign = replacement?.isMember === false || (replacement?.isSuperseded && marker && !marker.predecessor);
    if (isForeign && assumedRho !== 0)
      throw new DirectoryConflict(
        (remedy) =>
          `this node replaces another, whose spending the ledger in ${dataDir} lacks; ${remedy}, ` +
          'or pass --assume-spent-rho 0 if the other node spent nothing',
        'choose an empty directory with --dir',
      );
    // The database may be empty, for example if the node was started before it could reach the fleet.
    const needsMarker = replacement && !isForeign && (marker ? assumedRho !== undefined : !replacement.isRepeated);
    if (needsMarker) writeMarker(keyFile, assumedRho ?? predecessor);
    if (assumedRho === undefined) return [];
    if (needsMarker) return ['--assume-spent-rho applies only if the node has no ledger yet'];
    return ['--assume-spent-rho charged nothing, because the node already has a ledger; remove the option'];
  }
  // A repeated command retains the bound that an earlier one was given.
  if (assumedRho === undefined && readLedgerMarker(keyFile)?.assumedRho !== undefined) return [];
  writeMarker(keyFile, assumedRho ?? predecessor);
  if (assumedRho !== undefined) return [];
  if (predecessor)
    return [
      'this node replaces another, so it is charged the most that the signed terms allowed since ' +
        new Date(predecessor.since_ms).toISOString() +
        (predecessor.unbounded_until_ms === undefined ? '' : ', and one whole budget for the time before') +
        '; secagg status shows the remaining privacy budget',
    ];
  return [
    'this node replaces another, so it starts with its whole privacy budget spent; if you know an upper bound, pass ' +
      '--assume-spent-rho before the first start',
  ];
}

function writeMarker(keyFile: string, bound: number | Predecessor | undefined): void {
  writeLedgerMarker(keyFile, bound);
  copyOwner(getLedgerMarkerPath(keyFile), keyFile);
}
