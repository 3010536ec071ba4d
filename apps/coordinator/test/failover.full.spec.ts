/** The failover that loses receipts without losing a journal entry. failover.scheduled.spec.ts has every phase. */
import { testFailovers } from './suites/failover';

testFailovers([{ replicas: 2, standby: 'two receipts', primary: 'five receipts', outcome: 'aborted' }]);
