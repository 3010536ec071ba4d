const { default: Sequencer } = require('@jest/test-sequencer');

/** These files run for minutes, and the longest come first. Without earlier timings, Jest sorts by file size. */
const LONGEST = [
  /[\\/](busy-week\.scheduled|npm-scripts|node-versions|images)\.spec\.ts$/,
  /\.slow\.spec\.ts$/,
  /[\\/](one-package|crash-test|crash|power-loss|gateways|simulator|dashboard|kubernetes)\.spec\.ts$/,
  /(litellm[\w-]*|signal-regressions|gap371-routers|fleet-page)\.spec\.ts$/,
  /[\\/](hook-proxy|hook-package|ai-sdk-7|closed-loop-unsigned|busy-week|command-lines|outcome-table)\.spec\.ts$/,
  /on-postgres\.spec\.ts$/,
];

const getRank = ({ path }) => [...LONGEST, /./].findIndex((pattern) => pattern.test(path));

/** Starts the longest specs first, so that a run does not end with one busy worker. */
module.exports = class extends Sequencer {
  async sort(tests) {
    const sorted = await super.sort(tests);
    return sorted.sort((a, b) => getRank(a) - getRank(b));
  }
};
