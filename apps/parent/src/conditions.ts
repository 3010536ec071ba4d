/** The conditions of a parent, which its `/readyz` reports. */
import { type Condition, defineCondition } from '@secagg/conditions/condition';
import { formatAction, renderCondition } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { type NotReady } from '@secagg/schema/internal/readiness';

export const storeUnwritable = defineCondition({
  reason: 'store_unwritable',
  title: 'Data cannot be stored',
  summary: 'The parent cannot store rounds. Check the disk and the permissions of `dataDir`.',
  severity: 'broken',
  detail: ({ cause }: { cause: string }) => cause,
  remedies: () => [{ actor: 'operator', text: 'check the disk and the permissions of dataDir' }],
});

export const cohortLeftOut = defineCondition({
  reason: 'cohort_left_out',
  title: 'A cohort is missing from the totals',
  summary: 'A cohort is unreachable, or its rounds do not verify. Totals are produced without it.',
  severity: 'due',
  detail: ({ fleet, cause }: { fleet: string; cause: string }) => `${fleet}: ${cause}`,
  remedies: () => [{ actor: 'operator', text: "check the cohort's coordinator and its entry under `cohorts`" }],
});

export function toNotReady(condition: Condition): NotReady {
  const problem = renderCondition(condition, { actors: ['operator'], quote: shellQuote });
  return { reason: problem.reason, detail: problem.detail, action: formatAction(problem) };
}
