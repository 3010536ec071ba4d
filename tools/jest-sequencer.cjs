const { default: Sequencer } = require('@jest/test-sequencer');

/** Small files that take a long time. They start first so that they do not run alone at the end. */
const long =
  /\/(images|one-machine|one-package|outcome-is-forged|backup|hints|alerts|crash-test|power-loss|(killed-)?on-postgres|dashboard|demo|gateways|simulator)\.spec\.ts$/;

/** Without cached timings, Jest would order the specs by file size. */
module.exports = class extends Sequencer {
  sort(tests) {
    const sorted = super.sort(tests);
    return [...sorted.filter(({ path }) => long.test(path)), ...sorted.filter(({ path }) => !long.test(path))];
  }
};
