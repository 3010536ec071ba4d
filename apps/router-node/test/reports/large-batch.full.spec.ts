/** Tests a LiteLLM batch that is much larger than the node may hold in memory. */
import { existsSync, readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { request } from 'undici';
import { freePort } from '@secagg/test-support/ports';
import { NodeFleet } from '../support/fleet';
import { payload } from '../support/litellm-payloads';
import { TestNode } from '../support/test-node';

const MIB = 1024 * 1024;
const ROWS = 512;
const PROMPT = 200_000;

/** Returns the peak resident memory of a process, in bytes. */
const readPeakMemory = (pid: number): number =>
  1024 * Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);

/** Continues only after `onProgress` has resolved, which it calls four times while the body is incomplete. */
async function* batch(onProgress: () => Promise<unknown>): AsyncGenerator<Buffer> {
  for (let i = 0; i < ROWS; i++) {
    yield Buffer.from(`${i === 0 ? '[' : ','}${JSON.stringify(payload(i, PROMPT))}`);
    if ((i + 1) % (ROWS / 4) === 0) await onProgress();
  }
  yield Buffer.from(']');
}

(existsSync('/proc/self/status') ? it : it.skip)(
  'streams a large batch in bounded memory while serving other requests',
  async () => {
    const fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
    const node = await TestNode.spawn(fleet.environment('router-0', await freePort()));
    try {
      const url = `http://127.0.0.1:${node.port}`;
      const send = async (rows: Readable) => {
        const answer = await request(`${url}/v1/ingest/litellm`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: rows,
          headersTimeout: 200_000,
        });
        return (await answer.body.json()) as { accepted: number };
      };
      // Send a small batch first to exclude fixed costs.
      await send(Readable.from([Buffer.from(`[${JSON.stringify(payload(100_000, PROMPT))}]`)]));
      const before = readPeakMemory(node.pid);
      const body = Readable.from(batch(() => node.client.status()));
      expect(await send(body)).toMatchObject({ accepted: ROWS });
      // The body exceeds 100 MB, and would need several times that as text and objects.
      const grown = (readPeakMemory(node.pid) - before) / MIB;
      expect(grown).toBeLessThan(120);
    } finally {
      await node.stop();
      fleet.remove();
    }
  },
);
