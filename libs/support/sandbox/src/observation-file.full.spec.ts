import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readObservations, readPricedObservations } from './observation-file';

let directory: string;
beforeEach(() => (directory = mkdtempSync(join(tmpdir(), 'secagg-rows-'))));
afterEach(() => rmSync(directory, { recursive: true }));

function save(...rows: string[]): string {
  const path = join(directory, 'a.csv');
  writeFileSync(path, ['date,model,task,success,latency_s,cost_usd,tokens', ...rows].join('\n'));
  return path;
}

it('ignores an ambiguous date', async () => {
  expect(await readObservations(save('01/02/2026,m,t,1,1,,'))).toEqual([
    { model: 'm', task: 't', success: true, latency_s: 1 },
  ]);
});

it('rejects a file with one invalid row', async () => {
  await expect(readObservations(save(',m,t,1,1,,', ',m,t,1,fast,,'))).rejects.toThrow(
    'a.csv: line 3: latency_s must be a number',
  );
});

it('rejects too many rows', async () => {
  await expect(readObservations(save(',m,t,1,1,,', ',m,t,1,1,,'), { rows: 1, why: 'a reason' })).rejects.toThrow(
    'a.csv has more than 1 rows: a reason',
  );
});

it('rejects a blank cost instead of reading it as 0', async () => {
  await expect(readPricedObservations(save(',m,t,1,1,,7'))).rejects.toThrow('call 1 has no cost_usd');
});
