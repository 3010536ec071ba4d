/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The limit on each requester.
export { RequesterLimit, type RequestLimits, type RequestRefusal } from './mechanism/requester-limit';

// The ledger: its state, charges and balance.
export { assertBudget } from './ledger/window';
export { ledgerFromJSON } from './ledger/from-json';
