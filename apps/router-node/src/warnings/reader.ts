import { type Reader } from '@secagg/conditions';
import { shellQuote } from '@secagg/host';

/** The party that reads a node's status and log. It runs both the node and the gateway. */
export const NODE_READER: Reader = { actors: ['node_owner', 'gateway_owner'], quote: shellQuote };
