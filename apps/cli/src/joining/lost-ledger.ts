/** Prevents a node that replaces another from starting with a fresh privacy budget. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { getLedgerMarkerPath, readLedgerMarker, writeLedgerMarker } from '@secagg/host';
import { type Predecessor } from '@secagg/schema/internal';
import { copyOwner } from '../files';
import { CommandError } from '../output';
import { nonNegative } from '../parse';
import { NEW_NODE_SETTINGS, readLocalSetUp, readNodeSettings } from '../node/node-directory';

export const assumeSpentOption = [
  '--assume-spent-rho <rho>',
  'if the node replaces another or has lost its ledger: the most rho that was spent (default: the bound in the invitation, or the whole budget)',
  nonNegative,
] as const;

/** Writes the marker from which the node learns that an earlier ledger is missing, and returns warnings. */
export function markLostLedger(
  directory: string,
  isReplacement: boolean,
  assumedRho: number | undefined,
  predecessor?: Predecessor,
): string[] {
  if (!isReplacement && assumedRho === undefined) return [];
  const setUp = readNodeSettings(directory) && readLocalSetUp(directory);
  const dataDir = setUp?.dataDir ?? join(directory, NEW_NODE_SETTINGS.dataDir);
  const keyFile = setUp?.identityKeyFile ?? join(directory, NEW_NODE_SETTINGS.identityKeyFile);
  if (existsSync(join(dataDir, 'router.db'))) {
    if (isReplacement && assumedRho !== 0)
      throw new CommandError(
        `this node replaces another, whose spending the ledger in ${dataDir} lacks; choose an empty directory with ` +
          '--dir, or pass --assume-spent-rho 0 if the other node spent nothing',
      );
    return ['--assume-spent-rho charged nothing, because the node already has a ledger; remove the option'];
  }
  // A repeated command retains the bound that an earlier one was given.
  if (assumedRho === undefined && readLedgerMarker(keyFile)?.assumedRho !== undefined) return [];
  writeLedgerMarker(keyFile, assumedRho ?? predecessor);
  copyOwner(getLedgerMarkerPath(keyFile), keyFile);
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
