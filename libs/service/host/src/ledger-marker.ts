/**
 * The ledger marker is a file next to a node's identity key. It records that the node has had a privacy ledger, so that
 * an empty data directory does not renew the budget. The file is empty, unless the operator or the authority has stated
 * how much a lost ledger had spent.
 */
import { existsSync } from 'node:fs';
import { type Predecessor, predecessorSchema } from '@secagg/schema/internal/messages/predecessor';
import { writeAtomically } from './disk';
import { fileFault } from './key-file';
import { readPublicFile } from './public-files';
import { decodeTextFile } from './settings/text-file';
import { InvalidValueError } from './settings/text-value';

const LABEL = 'the ledger marker';
/** The largest value of `budgetRho`. */
const MAX_RHO = 4000;

export const getLedgerMarkerPath = (identityKeyFile: string): string => `${identityKeyFile}.ledger`;

/**
 * Writes the marker durably. A node that finds it and has no ledger starts as if it were restored from a backup.
 * @param bound the most rho that the lost ledger had spent, or the authority's statement. The default is the node's
 * whole budget.
 */
export function writeLedgerMarker(identityKeyFile: string, bound?: number | Predecessor): void {
  const value = typeof bound === 'number' ? Math.min(bound, MAX_RHO) : bound;
  const text = value === undefined ? '' : `${JSON.stringify(value)}\n`;
  writeAtomically(getLedgerMarkerPath(identityKeyFile), text);
}

/**
 * Returns undefined if there is no marker.
 * @throws HostFault if the marker is unreadable or invalid
 */
export function readLedgerMarker(
  identityKeyFile: string,
): { readonly assumedRho?: number; readonly predecessor?: Predecessor } | undefined {
  const path = getLedgerMarkerPath(identityKeyFile);
  if (!existsSync(path)) return undefined;
  try {
    const text = decodeTextFile(Buffer.from(readPublicFile(LABEL, path))).trim();
    if (text === '') return {};
    const assumedRho = Number(text);
    if (assumedRho >= 0 && assumedRho <= MAX_RHO) return { assumedRho };
    const predecessor = parsePredecessor(text);
    if (predecessor) return { predecessor };
    throw fileFault(LABEL, path, `must be empty, or contain the spent rho as a number from 0 to ${MAX_RHO}`);
  } catch (error) {
    throw error instanceof InvalidValueError ? fileFault(LABEL, path, error.message) : error;
  }
}

function parsePredecessor(text: string): Predecessor | undefined {
  try {
    return predecessorSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
