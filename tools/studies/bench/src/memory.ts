/** Measures the memory of a fleet's processes. */
import { once } from 'node:events';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { WebSocket } from 'undici';
import { type BenchFleet } from './fleet';

/** Returns the coordinator's resident set size after garbage collection, in MB. */
export type MeasureLiveMemory = () => Promise<number>;

/** Returns the current or the peak resident set size of a process, in MB. */
export function readMemoryMb(service: ServiceProcess, field: 'VmRSS' | 'VmHWM'): number {
  const megabytes = service.memoryMb(field);
  if (megabytes === undefined) throw new Error(`cannot measure the memory of ${service.name} on this system`);
  return megabytes;
}

/** Enables the inspector of the coordinator, which must not have started yet. */
export function inspectCoordinator(fleet: BenchFleet): MeasureLiveMemory {
  let inspectorUrl: string | undefined;
  fleet.processOptions.set('coordinator', {
    nodeOptions: [...fleet.getProfilingOptions('coordinator'), '--inspect=127.0.0.1:0'],
    onLine: (line) => (inspectorUrl ??= /Debugger listening on (ws:\S+)/.exec(line)?.[1]),
  });
  return async () => {
    if (inspectorUrl === undefined)
      throw new Error('cannot collect garbage because the coordinator was started without --inspect');
    await collectGarbage(inspectorUrl);
    return readMemoryMb(fleet.coordinator, 'VmRSS');
  };
}

/**
 * Forces garbage collection in a Node.js process through its inspector, so that only live memory remains.
 * @param url the inspector URL that the process printed at startup
 */
async function collectGarbage(url: string): Promise<void> {
  const socket = new WebSocket(url);
  try {
    await once(socket, 'open');
    // Collect twice, because objects held by finalisers are freed only in the second pass.
    for (const id of [1, 2]) {
      socket.send(JSON.stringify({ id, method: 'HeapProfiler.collectGarbage' }));
      const [{ data }] = (await once(socket, 'message')) as [{ data: string }];
      if (!('result' in JSON.parse(data))) throw new Error(`failed to collect garbage: ${data}`);
    }
  } finally {
    socket.close();
  }
}
