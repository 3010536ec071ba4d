/** Starts the thread in which a command runs the node's own code. */
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { loadSqlite } from '@secagg/journal/sqlite';

/**
 * @param nodeProgram the path of the node's `main.js`
 * @param request selects the thread's job, and contains its input
 * @throws HostFault if SQLite's binary is missing
 */
export function startNodeThread(nodeProgram: string, request: object): Worker {
  // The thread opens a database, and its error would arrive here without its class and be reported as a bug.
  loadSqlite();
  return new Worker(join(dirname(nodeProgram), 'source-check-worker.js'), { workerData: request });
}
