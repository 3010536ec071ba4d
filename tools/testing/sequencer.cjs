/** Orders and shards specs by their stored CPU time (https://jestjs.io/docs/configuration#testsequencer-string). */
const { createRequire } = require('node:module');
const { relative, sep } = require('node:path');
const { estimateSeconds, readStoredTimes } = require('./spec-times.cjs');

// Extend Jest's own sequencer, which records the failures for `--onlyFailures`.
const { default: JestSequencer } = createRequire(require.resolve('jest'))('@jest/test-sequencer');

/** Paths break ties, because the shards run on different machines and must agree on the order. */
function listLongestFirst(tests) {
  if (tests.length === 0) return [];
  const { rootDir } = tests[0].context.config;
  const stored = readStoredTimes(rootDir);
  return tests
    .map((test) => ({ test, path: relative(rootDir, test.path).replaceAll(sep, '/') }))
    .map((entry) => ({ ...entry, seconds: estimateSeconds(stored, entry.path) }))
    .sort((a, b) => b.seconds - a.seconds || (a.path < b.path ? -1 : 1));
}

module.exports = class extends JestSequencer {
  /** Starts the longest specs first, so that none of them finishes alone on one core. */
  sort(tests) {
    // This loads the cache of results, which `cacheResults` then updates.
    super.sort(tests);
    return listLongestFirst(tests).map(({ test }) => test);
  }

  /** Gives each spec, from the longest to the shortest, to the shard that has the least work so far. */
  shard(tests, { shardCount, shardIndex }) {
    const shards = Array.from({ length: shardCount }, () => ({ tests: [], seconds: 0 }));
    for (const { test, seconds } of listLongestFirst(tests)) {
      const lightest = shards.reduce((best, shard) => (shard.seconds < best.seconds ? shard : best));
      lightest.tests.push(test);
      lightest.seconds += seconds;
    }
    return shards[shardIndex - 1].tests;
  }
};
