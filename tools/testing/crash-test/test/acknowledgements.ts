/** Pairs each acknowledgement by a traced process with the files that would survive a power loss at that moment. */
import { DurableDisk, parseStraceLog } from '@secagg/testbed/power/power-loss';

export interface Acknowledgement {
  /** The request line of the acknowledged or outgoing request. */
  readonly request: string;
  /** `answered` if the process acknowledged an incoming request, or `sent` if it sent the request itself. */
  readonly kind: 'answered' | 'sent';
  readonly bytes: Buffer;
  /** Files that have unsynced writes. */
  readonly unsynced: readonly string[];
  readonly files: ReadonlyMap<string, Buffer>;
}

const firstLine = (bytes: Buffer): string => bytes.subarray(0, bytes.indexOf('\r\n')).toString('latin1');
/** Matches files that need no syncing, because they are rebuilt from the write-ahead log or never read. */
const isRebuilt = (path: string): boolean => path.endsWith('-shm') || path.includes('.lock');

/** Yields every successful response to a POST or PUT, and every outgoing POST or PUT, in order. */
export function* findAcknowledgements(
  log: string,
  root: string,
  existing: ReadonlyMap<string, Buffer>,
): Generator<Acknowledgement> {
  const disk = new DurableDisk(root, existing);
  const requests = new Map<string, string>();
  const now = (request: string, kind: Acknowledgement['kind'], bytes: Buffer): Acknowledgement => ({
    request,
    kind,
    bytes,
    unsynced: disk.unsynced().filter((path) => !isRebuilt(path)),
    files: new Map([...disk.afterPowerLoss()].map(([path, content]) => [path, Buffer.from(content)])),
  });
  for (const call of parseStraceLog(log)) {
    disk.apply(call);
    if (call.kind === 'receive' && /^(POST|PUT) /.test(call.bytes.toString('latin1', 0, 5)))
      requests.set(call.socket, firstLine(call.bytes));
    if (call.kind !== 'send') continue;
    const line = firstLine(call.bytes);
    const request = requests.get(call.socket);
    if (/^(POST|PUT) /.test(line)) yield now(line, 'sent', call.bytes);
    else if (request !== undefined && /^HTTP\/1\.1 2/.test(line)) {
      requests.delete(call.socket);
      yield now(request, 'answered', call.bytes);
    }
  }
}
