/** esbuild options for the services that embed the dashboard. */
const { cpSync, readFileSync } = require('node:fs');
const { join } = require('node:path');
const split = require('./split-bundle.cjs');

const page = join(__dirname, '../../dist/apps/dashboard');

/** Copies the built dashboard, because Nx skips assets that git ignores. */
const withPage = {
  name: 'page',
  setup(build) {
    build.onEnd(() => {
      const directory = build.initialOptions.outdir ?? join(build.initialOptions.outfile, '..');
      cpSync(page, join(directory, 'dashboard'), { recursive: true });
    });
  },
};

/**
 * Bundles only the used parts of kysely's 300 modules, which saves 11 MB of memory. kysely remains a package dependency
 * so that its licence is installed.
 */
const partOfKysely = {
  name: 'kysely',
  setup(build) {
    const path = join(__dirname, '../../node_modules/kysely/dist/esm/index.js');
    build.onResolve({ filter: /^kysely$/ }, () => ({ path, sideEffects: false }));
  },
};

/** Omits undici's fetch and WebSocket support, which the services do not use. This saves 7 MB and 80 ms at startup. */
const partOfUndici = {
  name: 'undici',
  setup(build) {
    build.onResolve({ filter: /^undici$/ }, ({ path }) => ({ path, namespace: 'part' }));
    build.onLoad({ filter: /^undici$/, namespace: 'part' }, () => ({
      contents: `
        import api from 'undici/lib/api/index.js';
        import Dispatcher from 'undici/lib/dispatcher/dispatcher.js';
        export { default as EnvHttpProxyAgent } from 'undici/lib/dispatcher/env-http-proxy-agent.js';
        export { default as Pool } from 'undici/lib/dispatcher/pool.js';
        // Install the request methods, as undici's main entry point does.
        Object.assign(Dispatcher.prototype, api);`,
    }));
  },
};

/**
 * Loads CommonJS packages with `require`. On `import`, Node.js first scans the source for exports, which costs half a
 * second and 10 MB at startup.
 */
const required = {
  name: 'required',
  setup(build) {
    build.onResolve(
      { filter: /^(commander|libsql|pg|pino|prom-client|protobufjs|router|undici\/.*)$/ },
      ({ path, namespace }) => (namespace === 'required' ? { path, external: true } : { path, namespace: 'required' }),
    );
    build.onLoad({ filter: /./, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = require('${path}');`,
    }));
  },
};

/** Omits zod's messages in 60 languages, which saves 100 ms at startup and 5 MB of memory. */
const partOfZod = {
  name: 'zod',
  setup(build) {
    const path = join(__dirname, '../../node_modules/zod/index.js');
    build.onResolve({ filter: /^zod$/ }, () => ({ path, sideEffects: false }));
    build.onLoad({ filter: /zod.v4.locales.index\.js$/ }, () => ({
      contents: "export { default as en } from './en.js';",
    }));
  },
};

/**
 * Escapes characters outside Latin-1. A single one, for example in a regex, doubles the memory that V8 uses for the
 * source.
 */
const latin1 = {
  name: 'latin1',
  setup(build) {
    const escape = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
    build.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(/[^\0-\xff]/g, escape),
      loader: 'ts',
    }));
  },
};

/** Bundles each `*-worker.ts` entry point on its own, because shared chunks would load main-thread code into it. */
const separateWorkers = {
  name: 'separate-workers',
  setup({ initialOptions: options, onEnd, esbuild }) {
    const workers = options.entryPoints.filter((path) => path.endsWith('-worker.ts'));
    if (workers.length === options.entryPoints.length) return;
    options.entryPoints = options.entryPoints.filter((path) => !workers.includes(path));
    onEnd(async () => {
      for (const worker of workers) await esbuild.build({ ...options, entryPoints: [worker] });
    });
  },
};

module.exports = {
  ...split,
  // V8 keeps the source in memory, and removing comments and indentation shrinks it by a third.
  minifyWhitespace: true,
  lineLimit: 120,
  banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
  plugins: [separateWorkers, withPage, partOfKysely, partOfUndici, required, partOfZod, latin1],
};
