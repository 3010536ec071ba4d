import { type Failover, testFailovers } from './suites/failover';

const LOSSES: readonly Omit<Failover, 'replicas'>[] = [
  { standby: 'idle', primary: 'two receipts', outcome: 'no_round' },
  { standby: 'two receipts', primary: 'five receipts', outcome: 'aborted' },
  { standby: 'five receipts', primary: 'checking', outcome: 'aborted' },
  { standby: 'checking', primary: 'voting', outcome: 'aborted' },
  { standby: 'voting', primary: 'answering', outcome: 'published' },
  { standby: 'answering', primary: 'published', outcome: 'published' },
  { standby: 'two receipts', primary: 'published', outcome: 'aborting' },
  { standby: 'idle', primary: 'published', outcome: 'no_round' },
];

testFailovers([1, 2].flatMap((replicas) => LOSSES.map((loss) => ({ ...loss, replicas }))));
