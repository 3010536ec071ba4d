import { findShippedProgram } from '@secagg/testbed/programs';
import { HistoryFleet, type Service } from './history-fleet';

interface OpenApi {
  readonly paths: Record<string, { get?: { parameters?: { name: string; in: string }[]; responses: object } }>;
}

const QUERY: Readonly<Record<string, string>> = { wait_ms: '0', router: 'node', member: '0', from: '0', rounds: '28' };
/** This is enough for the 28 requested rounds. The coordinator's signals of a year occupy over 70 MB. */
const MAX_READ_BYTES = 3e6;

async function listPaths(fleet: HistoryFleet, service: Service): Promise<string[]> {
  const { paths } = JSON.parse((await fleet.get(service, '/openapi.json')).text) as OpenApi;
  return Object.entries(paths).flatMap(([template, { get }]) => {
    // An event stream never ends.
    if (!get || JSON.stringify(get.responses).includes('text/event-stream')) return [];
    const query = (get.parameters ?? [])
      .filter(({ name, in: place }) => place === 'query' && name in QUERY)
      .map(({ name }) => `${name}=${QUERY[name]}`);
    return `${template.replace('{cluster}', fleet.cluster).replace(/\{\w+\}/g, '1')}?${query.join('&')}`;
  });
}

(process.platform === 'linux' ? describe : describe.skip)('after a year of rounds', () => {
  it('serves every GET route without reading the history', async () => {
    const scripts = { coordinator: findShippedProgram('coordinator'), routerNode: findShippedProgram('router-node') };
    await new HistoryFleet(scripts).use(async (fleet) => {
      await fleet.createHistory(1460);
      for (const service of ['coordinator', 'node'] as const) {
        const responses = [];
        for (const path of await listPaths(fleet, service)) {
          const { status, readBytes } = await fleet.get(service, path);
          responses.push({ path, status, readBytes });
        }
        expect(responses.filter(({ readBytes }) => readBytes > MAX_READ_BYTES)).toEqual([]);
        expect(responses.find(({ path }) => path.endsWith('/signal?rounds=28'))?.status).toBe(200);
        expect(responses.filter(({ status }) => status === 200).length).toBeGreaterThan(responses.length / 2);
      }
    });
  }, 300_000);
});
