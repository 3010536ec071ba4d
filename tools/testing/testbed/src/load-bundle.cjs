/**
 * Loads the bundle of the same name from a V8 code cache, because the tests start more than a thousand processes and
 * threads.
 */
const { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { basename, join } = require('node:path');
const diagnostics = require('node:diagnostics_channel');
const { cachedDataVersionTag, setFlagsFromString } = require('node:v8');
const { Script } = require('node:vm');
const { threadId } = require('node:worker_threads');

require('./tune-v8.cjs');

const program = __filename.replace(/js$/, 'cjs');
const source = readFileSync(program, 'latin1');
const directory = `${__dirname}.compiled`;
// V8 rejects a cache that was written by another version or with other flags, such as those of a Jest worker.
const cache = join(directory, `${basename(program)}-${cachedDataVersionTag()}`);

/** Compiles every function, so that the cache does not depend on what this process goes on to call. */
function compileAndSave() {
  setFlagsFromString('--no-lazy');
  const script = new Script(source, { filename: program });
  setFlagsFromString('--lazy');
  const temporary = `${cache}-${process.pid}-${threadId}`;
  try {
    mkdirSync(directory, { recursive: true });
    writeFileSync(temporary, script.createCachedData());
    renameSync(temporary, cache);
  } catch {
    // Some tests run a service as another user or with a full disk. A later process saves the cache.
  }
  return script;
}

// A service samples its event loop 100 times a second while it receives requests, and the tests poll constantly.
const { subscribe } = diagnostics;
diagnostics.subscribe = (name, listener) => {
  if (name !== 'http.server.request.start') subscribe(name, listener);
};

const cached = existsSync(cache) && new Script(source, { filename: program, cachedData: readFileSync(cache) });
const script = cached && !cached.cachedDataRejected ? cached : compileAndSave();
script.runInThisContext()(require, module, module.exports, program, __dirname);
