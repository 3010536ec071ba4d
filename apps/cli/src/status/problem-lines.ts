/** Prints a problem for `status` and `doctor`, from the parts that the pages show. */
import { outlineProblem, type ReportedProblem } from '@secagg/conditions/outline';
import { type Step } from '@secagg/conditions/render';
import { type Target } from '../target/target';
import { getCommandStart } from './problems';

/** Each command has its own line, so that it can be copied. Another party may run its command on another machine. */
const formatStep = (target: Target, marker: string, { text, command, is_own: isOwn }: Step): string[] => [
  marker + text,
  ...(command === null
    ? []
    : [
        `${' '.repeat(marker.length)}  ${isOwn ? command.replace(/^secagg\b/, () => getCommandStart(target)) : command}`,
      ]),
];

/** Returns the title's line, followed by the indented facts and actions. */
export function formatProblem(target: Target, problem: ReportedProblem): string[] {
  const { title, facts, recommended, alternatives } = outlineProblem(problem);
  return [
    `${problem.reason}: ${title}`,
    ...facts.map((fact) => `  - ${fact}`),
    ...recommended.flatMap((step) => formatStep(target, '  -> ', step)),
    ...(alternatives.length > 0 ? ['  Other options:'] : []),
    ...alternatives.flatMap((step) => formatStep(target, '    - ', step)),
  ];
}
