/** Declares who may call each operation. The coordinator does not start if an operation is missing here. */
import { type Audience, type Operation } from '@secagg/http/operation';

/** An operation with a `role` has the audience `logins`, and needs no entry. */
const OPERATION_IDS: Readonly<Record<Exclude<Audience, 'logins'>, readonly string[]>> = {
  anyone: [
    'get-health',
    'get-readiness',
    'get-store-readiness',
    'get-root',
    'get-page',
    'get-page-file',
    'get-page-folder',
    'get-session',
    'post-session',
    'delete-session',
  ],
  signers: [
    'put-fleet',
    'put-freshness',
    'post-enrolment',
    'post-evidence',
    'post-announcement',
    'post-progress-proof',
    'post-contribution',
    'post-seat',
    'post-epoch-signature',
    'post-report',
    'post-vote',
    'post-transfer',
    'post-answer',
    'post-outcome',
    'post-epoch',
    'post-round',
    'post-reload',
    'post-login',
  ],
  applicants: ['get-fleet', 'get-freshness', 'get-catalogue'],
  members: [
    'get-open-round',
    'get-latest-round',
    'get-round-status',
    'get-round-details',
    'get-transcript',
    'get-decision',
    'get-inclusion',
    'get-outcome',
    'get-signal',
    'get-regressions',
    'get-budget',
    'get-overview',
    'get-work',
    'get-current-epoch',
    'get-views',
    'get-arrivals',
    'get-presence',
    'list-enrolments',
    'list-evidence',
    'get-evidence',
  ],
  monitors: ['get-metrics'],
};

export function getAudience({ id, role }: Operation): Audience {
  if (role !== undefined) return 'logins';
  const [audience] = Object.entries(OPERATION_IDS).find(([, ids]) => ids.includes(id)) ?? [];
  if (audience === undefined) throw new Error(`the operation ${id} has no audience; add it to access/audiences.ts`);
  return audience as Audience;
}
