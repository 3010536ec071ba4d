/** Describes each background task of the coordinator, for the condition that reports its failure. */
import { type Task } from '@secagg/host/tasks/task-conditions';

export const TASKS = {
  roundStart: { name: 'round_start', impact: 'scheduled rounds do not start' },
  roundProgress: { name: 'round_progress', impact: 'a round cannot finish', maxRetryMs: 1000 },
  roundRecord: {
    name: 'round_record',
    impact: 'the result of a finished round is not served, and its cluster starts no rounds',
    remedy: "check the database's permissions, that its encoding is UTF8, and that its tables were not changed by hand",
  },
  epochRenewal: { name: 'epoch_renewal', impact: 'no new committee forms' },
  retention: { name: 'retention', impact: 'expired rounds are not deleted' },
  regressionReport: { name: 'regression_report', impact: 'regressions are not detected' },
  evidence: { name: 'evidence', impact: 'evidence of misbehaviour is not stored' },
  contacts: { name: 'contacts', impact: 'a restart forgets when each node was last seen' },
  readiness: { name: 'readiness', impact: 'changes of readiness are not logged', remedy: 'read the error in the log' },
  siteCertificate: { name: 'site_certificate', impact: 'the expiry of the TLS certificate is not reported' },

  // Only a coordinator on PostgreSQL runs the remaining tasks.
  journalPoll: { name: 'journal_poll', impact: 'this replica misses the work of other replicas' },
  journalNotifications: {
    name: 'journal_notifications',
    impact: 'this replica sees the work of other replicas up to a second late',
    remedy: 'check that the database, and any pooler, allows LISTEN and one more connection',
  },
  sessionCheck: { name: 'session_check', impact: 'a pooler in transaction mode is not detected' },
  taskQueue: { name: 'task_queue', impact: 'this replica finishes no rounds' },
  roundSums: { name: 'round_sums', impact: "a round's contributions are not added up and published" },
  roundCleanup: { name: 'round_cleanup', impact: 'the contributions of finished rounds are not deleted' },
  sharedClusters: {
    name: 'shared_clusters',
    impact: 'this replica may announce other rounds than the other replicas',
    remedy: "check the database's permissions, and that the fleet policy allows the clusters of every replica",
  },
  sharedPolls: { name: 'shared_polls', impact: 'rounds do not count the routers that wait at other replicas' },
  sharedActivity: { name: 'shared_activity', impact: 'the status omits the nodes that poll other replicas' },
} as const satisfies Record<string, Task>;
