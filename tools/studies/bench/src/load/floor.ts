/** Measures the unavoidable HTTP and disk cost of a contribution, as a lower bound for the coordinator. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { getPort } from '@secagg/sandbox/ports';
import Database from 'libsql';
import { Pool } from 'undici';

/** The approximate size of a signed receipt. */
const REPLY_BYTES = 300;

/** Runs a server that discards request bodies and sends a fixed response. Prints its port. */
export function serveEmptyHandler(): void {
  const reply = Buffer.alloc(REPLY_BYTES);
  const server = createServer((request, response) => {
    request
      .on('data', () => undefined)
      .on('end', () =>
        response.writeHead(201, { 'content-type': 'application/cbor', 'content-length': reply.length }).end(reply),
      );
  });
  server.listen(0, '127.0.0.1', () => console.log(String(getPort(server))));
}

/** Measures the requests per second that the empty handler serves for the given body size and connection count. */
export async function httpFloor(script: string, bytes: number, connections: number, seconds: number): Promise<number> {
  const child: ChildProcess = spawn(process.execPath, [script, 'empty-handler'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  try {
    const [port] = (await once(createInterface({ input: child.stdout as NodeJS.ReadableStream }), 'line')) as [string];
    const pool = new Pool(`http://127.0.0.1:${port}`, { connections, pipelining: 1 });
    const body = new Uint8Array(bytes);
    const endMs = performance.now() + 1000 * seconds;
    let done = 0;
    const send = async (): Promise<void> => {
      while (performance.now() < endMs) {
        const reply = await pool.request({ method: 'POST', path: '/', body });
        await reply.body.arrayBuffer();
        done += 1;
      }
    };
    await Promise.all(Array.from({ length: connections }, send));
    await pool.destroy();
    return done / seconds;
  } finally {
    child.kill('SIGKILL');
  }
}

/** Measures durable inserts per second for the given row size, with `group` rows per transaction. */
export function diskFloor(path: string, bytes: number, group: number, seconds: number): number {
  const db = new Database(path);
  try {
    db.exec('PRAGMA journal_mode = WAL');
    db.exec('PRAGMA synchronous = FULL');
    db.exec('CREATE TABLE floor (id INTEGER PRIMARY KEY, body BLOB NOT NULL)');
    const insert = db.prepare('INSERT INTO floor (body) VALUES (?)');
    const body = Buffer.alloc(bytes, 7);
    const startedMs = performance.now();
    let done = 0;
    while (performance.now() - startedMs < 1000 * seconds) {
      db.exec('BEGIN IMMEDIATE');
      for (let i = 0; i < group; i++) insert.run([body]);
      db.exec('COMMIT');
      done += group;
    }
    return done / ((performance.now() - startedMs) / 1000);
  } finally {
    db.close();
    for (const suffix of ['', '-wal', '-shm']) rmSync(path + suffix, { force: true });
  }
}
