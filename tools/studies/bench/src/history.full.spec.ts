import { findShippedProgram } from '@secagg/fixtures/programs';
import { BenchFleet } from './fleet';
import { type MeteredGet, type Service, startWithHistory } from './history-fleet';

interface OpenApi {
  readonly paths: Record<string, { get?: { parameters?: { name: string; in: string }[]; responses: object } }>;
}

const QUERY: Readonly<Record<string, string>> = { wait_ms: '0', router: 'node', member: '0', from: '0', rounds: '28' };
/** This is enough for the 28 requested rounds. The coordinator's signals of a year occupy over 70 MB. */
const MAX_READ_BYTES = 3e6;

async function listPaths(get: MeteredGet, cluster: string, service: Service): Promise<string[]> {
  const { paths } = JSON.parse((await get(service, '/openapi.json')).text) as OpenApi;
  return Object.entries(paths).flatMap(([template, { get: operation }]) => {
    // An event stream never ends.
    if (!operation || JSON.stringify(operation.responses).includes('text/event-stream')) return [];
    const query = (operation.parameters ?? [])
      .filter(({ name, in: place }) => place === 'query' && name in QUERY)
      .map(({ name }) => `${name}=${QUERY[name]}`);
    return `${template.replace('{cluster}', cluster).replace(/\{\w+\}/g, '1')}?${query.join('&')}`;
  });
}

(process.platform === 'linux' ? describe : describe.skip)('after a year of rounds', () => {
  it('serves every GET route without reading the history', async () => {
    const scripts = { coordinator: findShippedProgram('coordinator'), routerNode: findShippedProgram('router-node') };
    await new BenchFleet(scripts).use(async (fleet) => {
      const get = await startWithHistory(fleet, 1460);
      for (const service of ['coordinator', 'node'] as const) {
        const responses = [];
        for (const path of await listPaths(get, fleet.cluster, service)) {
          const { status, readBytes } = await get(service, path);
          responses.push({ path, status, readBytes });
        }
        expect(responses.filter(({ readBytes }) => readBytes > MAX_READ_BYTES)).toEqual([]);
        expect(responses.find(({ path }) => path.endsWith('/signal?rounds=28'))?.status).toBe(200);
        expect(responses.filter(({ status }) => status === 200).length).toBeGreaterThan(responses.length / 2);
      }
    });
  }, 300_000);
});
