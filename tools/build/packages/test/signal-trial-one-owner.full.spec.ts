import { needsPosix } from '@secagg/test-support/platform';
import { testSignalTrial } from './signal-trial-suite';

needsPosix(describe, 'sh')('with one owner and two workers', () => {
  testSignalTrial({ owners: 'one', workers: 2, hasOtherFleet: false });
});
