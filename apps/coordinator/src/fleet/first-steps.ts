import { type Overview } from '@secagg/client';

/** The problems that every fleet has until its first routers are admitted. */
const NEW_FLEET_REASONS = ['members_unknown', 'too_few_candidates', 'no_epoch', 'schedule', 'no_periods'];

/** Lists the required actions of a fleet without routers, with one step in place of its consequences. */
export const listFirstSteps = (due: Overview['due']): Overview['due'] => [
  {
    reason: 'no_routers',
    severity: 'broken',
    detail: 'no router has been admitted yet',
    action: 'let the named nodes join while secagg fleet maintain runs, or invite routers and approve them',
    command: 'secagg routers invite NAME',
    cluster: null,
  },
  ...due.filter(({ reason }) => !NEW_FLEET_REASONS.includes(reason)),
];
