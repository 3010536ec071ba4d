import { type RoundConfig } from '@secagg/schema';
import { ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { preparationMs } from '../../src/rounds/slot';

/** Returns the time that a node allows for preparation if it joined a fleet with `--owners`. */
export const getDefaultSlotMs = (config: RoundConfig): number =>
  preparationMs(config, { prepareMs: 2000, sendSpreadMs: 0, maxRequestsPerRound: ROWS_PER_NODE });
