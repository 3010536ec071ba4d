/**
 * Jest's Node.js environment, with an ordinary global object. Jest's own context sends every read of a global, such as
 * `Math` or `Buffer`, through an interceptor, which production code never has. This saves 37% of the unit
 * specs' CPU time: a sample of 40 needs 55 s, against 88 s with `--env=node`.
 *
 * With the option `cpuLog`, the environment appends each spec's CPU time to that file.
 */
const { appendFileSync } = require('node:fs');
const vm = require('node:vm');
const { TestEnvironment } = require('jest-environment-node');
const { readCpuSeconds } = require('./cpu-time.cjs');

module.exports = class extends TestEnvironment {
  #cpuLog;
  #path;
  #startSeconds = readCpuSeconds();

  constructor(config, context) {
    // Jest has no option for the kind of context, so replace the function while its constructor runs.
    const { createContext } = vm;
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    super(config, context);
    vm.createContext = createContext;
    this.#cpuLog = config.projectConfig.testEnvironmentOptions.cpuLog;
    this.#path = context.testPath;
  }

  async teardown() {
    await super.teardown();
    if (this.#cpuLog === undefined || this.#startSeconds === undefined) return;
    const seconds = readCpuSeconds() - this.#startSeconds;
    appendFileSync(this.#cpuLog, `${JSON.stringify({ name: this.#path, seconds })}\n`);
  }
};
