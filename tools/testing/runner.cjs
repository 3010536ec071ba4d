const { createRequire } = require('node:module');
const { readSpecList } = require('./spec-lists.cjs');

// Extend the runner of the installed Jest.
const { default: TestRunner } = createRequire(require.resolve('jest'))('jest-runner');

/** The number of specs that the additional worker claims at a time. Each batch starts a new process. */
const BATCH_SIZE = 4;

/**
 * Runs the specs in waiting-specs.txt in one additional worker, so that they do not leave a core idle. An additional
 * worker for all specs would make services miss their deadlines. If the other workers finish first, they run the
 * remaining specs of the list.
 */
module.exports = class extends TestRunner {
  #waitingRunner;

  constructor(config, context) {
    super(config, context);
    this.#waitingRunner = new TestRunner({ ...config, maxWorkers: 1 }, context);
  }

  on(event, listener) {
    const subscriptions = [super.on(event, listener), this.#waitingRunner.on(event, listener)];
    return () => subscriptions.forEach((unsubscribe) => unsubscribe());
  }

  async runTests(tests, watcher, options) {
    if (options.serial) return super.runTests(tests, watcher, options);
    const pattern = new RegExp(readSpecList('waiting-specs.txt'));
    const waiting = tests.filter(({ path }) => pattern.test(path));
    const others = tests.filter(({ path }) => !pattern.test(path));
    const runWaiting = async () => {
      while (waiting.length > 0) await this.#waitingRunner.runTests(waiting.splice(0, BATCH_SIZE), watcher, options);
    };
    const runOthers = async () => {
      await super.runTests(others, watcher, options);
      if (waiting.length > 0) await super.runTests(waiting.splice(0), watcher, options);
    };
    await Promise.all([runWaiting(), runOthers()]);
  }
};
