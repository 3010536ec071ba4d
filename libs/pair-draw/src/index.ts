export { type Draw, drawPair, type DrawRules, type DrawSettings, type Pair, toDrawRules } from './draw';
export {
  addOutcome,
  countEligible,
  countPending,
  createLedger,
  DAILY_LIMIT_FACTOR,
  describeRound,
  type RoundFacts,
  type DrawOutcome,
  type DrawState,
  findWatchedPair,
  getDrawState,
  type Ledger,
  resumeLedger,
  startDay,
} from './ledger';
