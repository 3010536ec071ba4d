/** Lists the scenarios of the benchmark of growth. */
import { classScenarios } from './class-scenarios';
import { fileScenarios } from './file-scenarios';
import { nodeScenarios } from './node-scenarios';
import { operatorScenario } from './operator-scenario';
import { roundScenarios } from './round-scenarios';
import { type Scenario } from './scenario';

export const SCENARIOS: readonly Scenario[] = [
  ...nodeScenarios,
  ...roundScenarios,
  operatorScenario,
  ...fileScenarios,
  ...classScenarios,
];
