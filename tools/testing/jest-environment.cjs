/**
 * Jest's Node.js environment, with two speed-ups. Neither changes the code that a spec runs. The savings are in CPU time,
 * measured in paired runs of a sample of the specs in `npm test`.
 *
 * - The context has an ordinary global object, as in production. Jest's own context sends every read of a global, such
 *   as `Math` or `Buffer`, through an interceptor. This saves 37% (55 s instead of 88 s for 40 specs).
 * - A worker compiles each module once, instead of once per spec. Every spec still evaluates its own copy of the module
 *   in its own context. This saves a further 18% (83 s instead of 101 s for 59 specs).
 *
 * With the option `cpuLog`, the environment appends each spec's CPU time to that file.
 */
const { appendFileSync } = require('node:fs');
const { relative, sep } = require('node:path');
const vm = require('node:vm');
const { TestEnvironment } = require('jest-environment-node');
const { readCpuSeconds } = require('./cpu-time.cjs');

const { compileFunction, createContext } = vm;
/** The latest compilation of each file. */
const compiled = new Map();

/** Replaces `vm.compileFunction`, whose result belongs to one context, with a script that runs in any context. */
function compileOnce(code, parameters, options) {
  if (!options?.parsingContext) return compileFunction(code, parameters, options);
  const { filename, parsingContext } = options;
  const head = `(function (${parameters.join(', ')}) {`;
  let entry = compiled.get(filename);
  if (entry?.code !== code || entry.head !== head) {
    const source = `${head}\n${code.replace(/^#!/, '//')}\n})`;
    entry = { code, head, script: new vm.Script(source, { filename, lineOffset: -1 }) };
    compiled.set(filename, entry);
  }
  return entry.script.runInContext(parsingContext);
}

module.exports = class extends TestEnvironment {
  #cpuLog;
  #path;
  #startSeconds = readCpuSeconds();

  constructor(config, context) {
    // Jest has no option for the kind of context, so replace the function while its constructor runs.
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    super(config, context);
    vm.createContext = createContext;
    // Coverage is reported by character offset, which the wrapper would shift.
    if (!config.globalConfig.collectCoverage) vm.compileFunction = compileOnce;
    this.#cpuLog = config.projectConfig.testEnvironmentOptions.cpuLog;
    this.#path = relative(config.projectConfig.rootDir, context.testPath).replaceAll(sep, '/');
  }

  async teardown() {
    await super.teardown();
    if (this.#cpuLog === undefined || this.#startSeconds === undefined) return;
    const seconds = readCpuSeconds() - this.#startSeconds;
    appendFileSync(this.#cpuLog, `${JSON.stringify({ name: this.#path, seconds })}\n`);
  }
};
