/**
 * Jest's Node.js environment, with ordinary globals, and with each module compiled once per worker instead of once per
 * spec file. Every spec still evaluates its own copy of each module in its own context. With the option `cpuLog`, it
 * appends each spec's CPU time to that file.
 */
const { AsyncLocalStorage } = require('node:async_hooks');
const { appendFileSync } = require('node:fs');
const { setFlagsFromString } = require('node:v8');
const vm = require('node:vm');
const { TestEnvironment } = require('jest-environment-node');
const { readCpuSeconds } = require('./cpu-time.cjs');

// Optimise only very hot functions, because most specs finish before the compiler's work has paid off. Later
// versions of Node.js do not have this flag.
if (process.version.startsWith('v20.')) setFlagsFromString('--interrupt-budget=700000');

/**
 * Replaces a loaded module's exports with their values, because SWC exports through getters, which slow down every call
 * between modules. A module must therefore not reassign an export. In an import cycle, the getters throw and remain.
 */
const FLATTEN_EXPORTS =
  ";try { module.exports = Object.defineProperty({ ...module.exports }, '__esModule', { value: true }); } catch {}";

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
    const tail = filename.endsWith('.ts') ? FLATTEN_EXPORTS : '';
    const source = `${head}\n${code.replace(/^#!/, '//')}\n${tail}})`;
    entry = { code, head, script: new vm.Script(source, { filename, lineOffset: -1 }) };
    compiled.set(filename, entry);
  }
  return entry.script.runInContext(parsingContext);
}

/**
 * The instances of AsyncLocalStorage that the current spec has used. Jest creates one for each spec and never disables
 * it. Before version 24, Node.js updates every enabled instance for each new promise, timer and socket, so a worker
 * would become slower with every spec.
 */
const storages = new Set();
const { run } = AsyncLocalStorage.prototype;
AsyncLocalStorage.prototype.run = function (...args) {
  storages.add(this);
  return run.apply(this, args);
};

module.exports = class extends TestEnvironment {
  #cpuLog;
  #path;
  #startSeconds = readCpuSeconds();

  constructor(config, context) {
    // Jest's own context sends every read of a global, such as `Math` or `Buffer`, through a slow proxy.
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    super(config, context);
    vm.createContext = createContext;
    // Coverage is reported by character offset, which the wrapper would shift.
    if (!config.globalConfig.collectCoverage) vm.compileFunction = compileOnce;
    this.#cpuLog = config.projectConfig.testEnvironmentOptions.cpuLog;
    this.#path = context.testPath;
  }

  async teardown() {
    await super.teardown();
    for (const storage of storages) storage.disable();
    storages.clear();
    if (this.#cpuLog === undefined || this.#startSeconds === undefined) return;
    const seconds = readCpuSeconds() - this.#startSeconds;
    appendFileSync(this.#cpuLog, `${JSON.stringify({ name: this.#path, seconds })}\n`);
  }
};
