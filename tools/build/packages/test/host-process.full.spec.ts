/** Checks that the packed packages leave an application's `fetch`, process listeners and default registry unchanged. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createSecureServer, type Http2SecureServer } from 'node:http2';
import { join } from 'node:path';
import { build, type Format } from 'esbuild';
import { freePort, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_SLOT } from '@secagg/testbed/held-round';
import { otherNodeVersions } from '@secagg/testbed/node-versions';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { run } from './installed-package';
import { usePackedProject } from './packed-project';

const project = usePackedProject();
jest.setTimeout(300_000);

const FORMATS = ['esm', 'cjs'] as const;

let server: Http2SecureServer;
let url: string;
let scripts = 0;

const at = (name: string): string => join(project.directory, name);

beforeAll(async () => {
  cpSync(join(__dirname, 'host-process.mjs'), at('host-process.mjs'));
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test'.split(' ');
  const files = ['-keyout', at('server.key'), '-out', at('server.crt')];
  execFileSync('openssl', [...request, '-addext', 'subjectAltName=IP:127.0.0.1', ...files], { stdio: 'pipe' });
  const options = { key: readFileSync(at('server.key')), cert: readFileSync(at('server.crt')), allowHTTP1: true };
  server = createSecureServer(options, (received, response) => {
    received.resume().on('end', () => response.end(`HTTP/${received.httpVersion}`));
  });
  url = (await listen(server)).replace('http:', 'https:');
});
afterAll(() => new Promise((resolve) => server.close(resolve)));

const formatLoad = (name: string, format: Format): string =>
  format === 'esm' ? `import * as loaded from '${name}';` : `const loaded = require('${name}');`;

/**
 * Writes an application that describes its process, and returns the path of its script.
 * @param work an expression that may use `host`, and may resolve to a function that closes what it has started
 */
function writeApplication(format: Format, load: string, work = 'undefined'): string {
  const script = at(`application-${++scripts}.${format === 'esm' ? 'mjs' : 'cjs'}`);
  const main = `const close = await ${work}; await host.describeProcess('${url}'); await close?.();`;
  writeFileSync(script, `${load}\nimport('./host-process.mjs').then(async (host) => { ${main} });`);
  return script;
}

describe.each([{ major: parseInt(process.versions.node, 10), program: process.execPath }, ...otherNodeVersions])(
  'on Node.js $major',
  ({ program }) => {
    async function describeProcess(script: string, environment: object = {}): Promise<unknown> {
      const variables = Object.entries({ ...environment, NODE_EXTRA_CA_CERTS: at('server.crt') });
      return JSON.parse(
        await run(project.directory, 'env', ...variables.map((pair) => pair.join('=')), program, script),
      );
    }
    let untouched: unknown;
    beforeAll(async () => {
      untouched = await describeProcess(writeApplication('cjs', ''));
      expect(untouched).toMatchObject({ response: expect.stringMatching(/^HTTP\//), metrics: 0 });
    });

    describe.each(FORMATS)('in an application of the format %s', (format) => {
      it('loading any package leaves the process unchanged', async () => {
        const names = ['secagg', ...readdirSync(at('node_modules/@secagg')).map((name) => `@secagg/${name}`)];
        expect(names).toContain('@secagg/client');
        // Each package needs a process of its own, because one that loads `fetch` would protect the later ones.
        for (const name of names) {
          const seen = await describeProcess(writeApplication(format, formatLoad(name, format)));
          expect({ name, seen }).toEqual({ name, seen: untouched });
        }
      });

      it('a minified bundle of the client leaves the process unchanged', async () => {
        const source = writeApplication(
          format,
          formatLoad('@secagg/client', format),
          'void (globalThis.used = loaded)',
        );
        const outfile = source.replace('application', 'bundle');
        await build({ entryPoints: [source], outfile, format, bundle: true, minify: true, platform: 'node' });
        expect(await describeProcess(outfile)).toEqual(untouched);
      });

      it('an embedded round leaves the process unchanged', async () => {
        const clock = new ShiftedClock();
        const options = {
          coordinatorUrl: `http://127.0.0.1:${await freePort()}`,
          durationMs: HELD_ROUND_MS,
          environment: HELD_SLOT,
          preparedFile: at(`prepared-${scripts}`),
        };
        const work = `host.runRound(loaded, ${JSON.stringify(options)})`;
        const [seen] = await Promise.all([
          describeProcess(writeApplication(format, formatLoad('secagg', format), work), clock.environment),
          eventually('the contribution', () => existsSync(options.preparedFile), 120_000).then(() =>
            clock.releaseSlots(1),
          ),
        ]);
        expect(seen).toEqual(await describeProcess(writeApplication(format, ''), clock.environment));
      });
    });
  },
);
