const { default: Sequencer } = require('@jest/test-sequencer');

/** These small files run for minutes. Without earlier timings, Jest would start them late, because it sorts by size. */
const LONGEST = /[\\/](images|one-package|last-release|crash-test|crash|power-loss|gateways)\.spec\.ts$/;

/** Starts the longest specs first, so that a run does not end with one busy worker. */
module.exports = class extends Sequencer {
  async sort(tests) {
    const sorted = await super.sort(tests);
    return sorted.sort((a, b) => Number(LONGEST.test(b.path)) - Number(LONGEST.test(a.path)));
  }
};
