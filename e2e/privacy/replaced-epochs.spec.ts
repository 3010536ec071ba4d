import { testReplacedEpochs } from './replaced-epochs-suite';

describe('with a coordinator on the embedded database', () => {
  testReplacedEpochs();
});
