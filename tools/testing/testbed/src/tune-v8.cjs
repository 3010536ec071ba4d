/**
 * Makes V8 optimise only very hot code, because most processes that the tests start exit before the compiler's work has
 * paid off. Later versions of Node.js have other flags and defaults.
 */
const { setFlagsFromString } = require('node:v8');
const { isMainThread } = require('node:worker_threads');

/** By this time, a service has usually started. */
const STARTED_AFTER_MS = 2000;
/** A WebAssembly function is optimised after it has executed about this many bytes. */
const TIERING_BUDGETS = { default: 1_800_000, parser: 2_000_000_000 };

/**
 * Compiles a WebAssembly module. V8 would spend 150 ms on undici's HTTP parser after the first response, so that module
 * gets a larger budget. The cryptographic modules need their optimised code, and retain the default.
 */
function construct(Module, args, newTarget) {
  const isParser = Buffer.isBuffer(args[0]) && args[0].includes('llhttp_execute');
  if (isParser) setFlagsFromString(`--wasm-tiering-budget=${TIERING_BUDGETS.parser}`);
  try {
    return Reflect.construct(Module, args, newTarget);
  } finally {
    if (isParser) setFlagsFromString(`--wasm-tiering-budget=${TIERING_BUDGETS.default}`);
  }
}

if (isMainThread && process.version.startsWith('v20.')) {
  globalThis.WebAssembly.Module = new Proxy(globalThis.WebAssembly.Module, { construct });
  // This flag is set late, because it invalidates the code cache of Node.js itself.
  setTimeout(() => setFlagsFromString('--interrupt-budget=700000'), STARTED_AFTER_MS).unref();
}
