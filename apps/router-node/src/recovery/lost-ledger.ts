/**
 * Detects a lost privacy ledger by the marker next to the identity key, and maintains that marker.
 *
 * The marker is written after the ledger is durable, or an interrupted first start would spend the budget. The
 * operator's bound on the lost spending is in the marker and is erased after use, because a setting would silently
 * apply to the next loss too.
 */
import { statSync } from 'node:fs';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { getErrorMessage } from '@secagg/host/faults';
import { getLedgerMarkerPath, readLedgerMarker, writeLedgerMarker } from '@secagg/host/ledger-marker';
import { boundPredecessor } from '@secagg/protocol/internal/core/router/predecessor';
import { type Logger } from 'pino';
import { type Config } from '../config';
import { type Node } from '../node';
import { type RestoreFlag, type RouterStore } from '../store/router/router-store';
import { LOST_LEDGER_REMEDY } from '../conditions/round-conditions';

/**
 * If the ledger is lost, returns the restore flag of a backup that predates all spending.
 * @throws HostFault if the marker is unreadable or invalid
 */
export function detectLostLedger(
  { config, context, log, now }: Pick<Node, 'config' | 'context' | 'log' | 'now'>,
  store: RouterStore,
): RestoreFlag | undefined {
  const marker = config.standalone || store.hasLedger() ? undefined : readLedgerMarker(config.identityKeyFile);
  if (!marker) return undefined;
  const { assumedRho: rho, predecessor } = marker;
  log.warn(
    { marker: getLedgerMarkerPath(config.identityKeyFile), data_dir: config.dataDir },
    'the privacy ledger of this node or its predecessor is missing, so the node starts as if restored from a backup' +
      (rho === undefined && !predecessor ? `, with its whole budget spent. ${LOST_LEDGER_REMEDY}` : ''),
  );
  if (predecessor) return { charges: boundPredecessor(predecessor, context.limits.budget.units, now()) };
  // Convert to the ledger's units, rounding up.
  return { assumedUnits: rho ? rhoToBudgetUnits(rho) + 1 : rho };
}

/**
 * Writes the marker after the ledger is durable, so that an interrupted first start does not look like a loss. This
 * also erases the operator's statement, which must not apply to a later loss.
 */
export function maintainLedgerMarker(config: Config, log: Logger, store: RouterStore): void {
  const path = getLedgerMarkerPath(config.identityKeyFile);
  const write = (): void => {
    try {
      if (statSync(path, { throwIfNoEntry: false })?.size !== 0) writeLedgerMarker(config.identityKeyFile);
    } catch (error) {
      log.warn(
        { detail: getErrorMessage(error) },
        `cannot write ${path}, so losing the data directory would renew this node's privacy budget; ` +
          'store the identity key in a writable directory',
      );
    }
  };
  if (store.hasLedger()) write();
  else store.journal.onBegun = write;
}
