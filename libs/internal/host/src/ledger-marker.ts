/**
 * The ledger marker is a file next to a node's identity key. It records that the node has had a privacy ledger, so that
 * an empty data directory does not renew the budget. The file is empty, unless the operator has stated how much a lost
 * ledger had spent.
 */
import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileFault, syncPath } from './key-file';
import { readPublicFile } from './public-files';
import { decodeTextFile } from './settings/text-file';
import { InvalidValueError } from './settings/text-value';

const LABEL = 'the ledger marker';
/** The largest value of `budgetRho`. */
const MAX_RHO = 4000;

export const getLedgerMarkerPath = (identityKeyFile: string): string => `${identityKeyFile}.ledger`;

/**
 * Writes the marker durably. A node that finds it and has no ledger starts as if it were restored from a backup.
 * @param assumedRho the most that the lost ledger had spent. The default is the node's whole budget.
 */
export function writeLedgerMarker(identityKeyFile: string, assumedRho?: number): void {
  const text = assumedRho === undefined ? '' : `${Math.min(assumedRho, MAX_RHO)}\n`;
  const path = getLedgerMarkerPath(identityKeyFile);
  const draft = `${path}.new`;
  writeFileSync(draft, text, { mode: 0o600 });
  syncPath(draft);
  renameSync(draft, path);
  syncPath(dirname(path));
}

/**
 * Returns undefined if there is no marker.
 * @throws HostFault if the marker is unreadable or invalid
 */
export function readLedgerMarker(identityKeyFile: string): { readonly assumedRho?: number } | undefined {
  const path = getLedgerMarkerPath(identityKeyFile);
  if (!existsSync(path)) return undefined;
  try {
    const text = decodeTextFile(Buffer.from(readPublicFile(LABEL, path))).trim();
    if (text === '') return {};
    const assumedRho = Number(text);
    if (assumedRho >= 0 && assumedRho <= MAX_RHO) return { assumedRho };
    throw fileFault(LABEL, path, `must be empty, or contain the spent rho as a number from 0 to ${MAX_RHO}`);
  } catch (error) {
    throw error instanceof InvalidValueError ? fileFault(LABEL, path, error.message) : error;
  }
}
