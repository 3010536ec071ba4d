import { needsPosix } from '@secagg/test-support/platform';
import { testSignalTrial } from './signal-trial-suite';

needsPosix(describe, 'sh')('with several owners, next to another fleet', () => {
  testSignalTrial({ owners: 'several', workers: 1, hasOtherFleet: true });
});
