import { NodeError } from './node-connection';
import { MAX_QUEUED_ROWS, ReportQueue } from './report-queue';

/** The largest request body that a node accepts. */
const MAX_BODY_BYTES = 16 * 2 ** 20;

/** Returns a queue whose node is down until `deliver` is called. */
function createQueue() {
  const [received, warnings]: [{ id: number }[], string[]] = [[], []];
  let isUp = false;
  const post = (_: string, body: string): Promise<object> => {
    if (!isUp) return Promise.reject(new Error('cannot connect'));
    if (Buffer.byteLength(body) > MAX_BODY_BYTES) return Promise.reject(new NodeError(413, 'too large'));
    received.push(...(JSON.parse(body) as { id: number }[]));
    return Promise.resolve({});
  };
  const queue = new ReportQueue({ post, warn: (problem) => void warnings.push(problem) }, '/v1/scores', 'scores');
  const deliver = async (): Promise<number[]> => {
    isUp = true;
    expect(await queue.flush(60_000)).toBe(true);
    return received.splice(0).map(({ id }) => id);
  };
  return { queue, warnings, deliver };
}

const range = (length: number): number[] => Array.from({ length }, (_, id) => id);

describe('while the node is down', () => {
  it('drops rows beyond the limit with one warning, and recovers', async () => {
    const { queue, warnings, deliver } = createQueue();
    for (const id of range(MAX_QUEUED_ROWS + 5)) queue.add({ id });
    expect(await deliver()).toEqual(range(MAX_QUEUED_ROWS));
    expect(warnings.filter((warning) => warning.includes('full'))).toHaveLength(1);
    queue.add({ id: -1 });
    expect(await deliver()).toEqual([-1]);
  });

  it('limits the total size of the rows', async () => {
    const { queue, deliver } = createQueue();
    for (const id of range(40)) queue.add({ id, text: 'a'.repeat(1_000_000) });
    expect(await deliver()).toEqual(range(31));
  });

  it('retains long rows that do not fit in one request', async () => {
    const { queue, deliver } = createQueue();
    for (const id of range(30)) queue.add({ id, text: '答'.repeat(250_000) });
    expect(await deliver()).toEqual(range(30));
  });
});
