export {
  type Actor,
  type Condition,
  type ConditionType,
  type Declaration,
  defineCondition,
  type Remedy,
  type Severity,
} from './condition';
export { arrangeProblems, isRouting, listAccountLines } from './layout';
export { formatAction, listProblems, type Problem, type Reader, renderCondition } from './render';
export { listRoundFacts } from './round-facts';
export { getVerdict, type Verdict } from './verdict';
