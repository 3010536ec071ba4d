import { OTHER_NODES, SOME_NODES, testRollingUpgrade } from './rolling-upgrade-suite';

describe('an upgrade of the nodes first', () => {
  testRollingUpgrade([SOME_NODES, OTHER_NODES, ['coordinator']]);
});
