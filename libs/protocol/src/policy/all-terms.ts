/** Lists the terms of a policy. To add one, declare it in `terms`, and name it here and in choices.ts. */
import { type Term } from './term';
import { budgetDays, budgetEpsilon, budgetProtects, unit } from './terms/budget';
import { carry } from './terms/carry';
import { clipping } from './terms/clipping';
import { candidates, committee, maxEpochHours, maxPerOrganisation, threshold } from './terms/committee';
import { sealing, suites } from './terms/cryptography';
import { clockToleranceS, freshnessGraceHours, freshnessHours, validDays } from './terms/documents';
import { hiddenCounts } from './terms/hidden-counts';
import { input, maxLatencyS, maxUsdPerMillionTokens } from './terms/input';
import { measureMinimum } from './terms/measure-minimum';
import { measures } from './terms/measures';
import { misbehaviour, quarantineRounds } from './terms/misbehaviour';
import { models, tasks } from './terms/names';
import { minRoutersPerPair } from './terms/pair-minimum';
import { assumedColluders, members, minParticipants } from './terms/participants';
import { everyS, periods } from './terms/periods';
import { verifiedInputs } from './terms/proofs';
import { quotas } from './terms/quotas';
import { readers } from './terms/readers';
import { requestsPerPair } from './terms/request-limit';
import { epsilon, requireNoise, rounds, unsafeNoNoise } from './terms/round-cost';
import { maxScoresPerPair } from './terms/score-limit';
import { type TermName, type TermValues } from './choices';

/** A term with an option has that option's name. Each term follows the terms on which its value depends. Texts have the same order. */
const TERMS: { readonly [Name in TermName]: Term<TermValues[Name]> } = {
  threshold,
  committee,
  candidates,
  maxPerOrganisation,
  maxEpochHours,
  sealing,
  suites,
  validDays,
  freshnessHours,
  freshnessGraceHours,
  clockToleranceS,
  misbehaviour,
  members,
  assumedColluders,
  minParticipants,
  unit,
  budgetEpsilon,
  budgetDays,
  budgetProtects,
  epsilon,
  rounds,
  unsafeNoNoise,
  requireNoise,
  quarantineRounds,
  input,
  measures,
  maxLatencyS,
  maxUsdPerMillionTokens,
  models,
  tasks,
  verifiedInputs,
  quotas,
  requestsPerPair,
  minRoutersPerPair,
  measureMinimum,
  hiddenCounts,
  maxScoresPerPair,
  clipping,
  periods,
  everyS,
  carry,
  readers,
};

export const TERM_LIST = Object.entries(TERMS) as [TermName, Term<unknown>][];

type OptionTerm = Term<unknown> & { readonly option: NonNullable<Term<unknown>['option']> };

/** The terms that an operator can set. */
export const OPTION_TERMS = TERM_LIST.filter((entry): entry is [TermName, OptionTerm] => entry[1].option !== null);

/** Returns a term's option without its argument, such as `--quotas`. */
export const getFlag = ({ option }: OptionTerm): string => option.flags.split(' ')[0];
