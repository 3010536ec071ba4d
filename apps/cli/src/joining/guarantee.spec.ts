import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createTermsRecord, getTerms, locateTermsRecord } from '@secagg/host';
import { type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal';
import { compareWithAcceptedTerms } from './guarantee';

const directory = mkdtempSync(join(tmpdir(), 'secagg-guarantee-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function createPolicy(routers: number): ClusterPolicy {
  const minimum = routers > 1 ? { routers, requests: 400 } : undefined;
  return { layout: createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500, minimum } }) } as ClusterPolicy;
}

it.each([
  [3, 1, 1],
  [4, 3, 1],
  [3, 3, 0],
  [1, 3, 0],
])('compares a recorded minimum of %i with %i', (recorded, routers, warnings) => {
  const record = createTermsRecord(getTerms(createPolicy(recorded).layout), 1, 0);
  writeFileSync(locateTermsRecord(directory), JSON.stringify(record));
  expect(compareWithAcceptedTerms(directory, createPolicy(routers))).toHaveLength(warnings);
});
