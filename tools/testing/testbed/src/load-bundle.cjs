/**
 * Loads the bundle of the same name with a V8 code cache. This halves the startup time, and the tests start more than a
 * thousand processes and threads.
 */
const { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { basename, join } = require('node:path');
const { cachedDataVersionTag, setFlagsFromString } = require('node:v8');
const { Script } = require('node:vm');
const { isMainThread, threadId } = require('node:worker_threads');

/** By this time, a service has usually compiled the functions that it needs to start. */
const SAVE_AFTER_MS = 3000;

// Optimise only very hot functions, because most processes exit before the compiler's work has paid off. Later
// versions of Node.js do not have this flag.
if (isMainThread && process.version.startsWith('v20.')) setFlagsFromString('--interrupt-budget=700000');

const program = __filename.replace(/js$/, 'cjs');
const directory = `${__dirname}.compiled`;
// V8 rejects a cache that was written by another version or with other flags, such as those of a Jest worker.
const tag = cachedDataVersionTag();
const cache = join(directory, `${basename(program)}-${tag}`);
const cachedData = existsSync(cache) ? readFileSync(cache) : undefined;
const code = readFileSync(program, 'utf8').replace(/^#!/, '//');
const source = `(function (require, module, exports, __filename, __dirname) {${code}\n})`;
const script = new Script(source, { filename: program, cachedData });

function saveCache() {
  if (existsSync(cache) || cachedDataVersionTag() !== tag) return;
  const temporary = `${cache}-${process.pid}-${threadId}`;
  try {
    mkdirSync(directory, { recursive: true });
    writeFileSync(temporary, script.createCachedData());
    renameSync(temporary, cache);
  } catch {
    // Some tests run a service as another user or with a full disk. A later process saves the cache.
  }
}

if (!cachedData) {
  setTimeout(saveCache, SAVE_AFTER_MS).unref();
  process.once('exit', saveCache);
}
script.runInThisContext()(require, module, module.exports, program, __dirname);
