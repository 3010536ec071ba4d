import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describeProfiles, getProfilingOptions, attributeSamples } from './profile';

const frame = (id: number, functionName: string, children: number[] = [], url = 'main.js') => ({
  id,
  callFrame: { functionName, url },
  children,
});

it('attributes CPU time to roles and operations', () => {
  const nodes = [
    frame(1, '(root)', [2, 5]),
    frame(2, 'prepareContribution', [3]),
    frame(3, 'addKeystreams', [4]),
    frame(4, 'update', [], 'node:internal/crypto/cipher'),
    frame(5, 'toString'),
  ];
  const shares = attributeSamples({ nodes, samples: [2, 3, 4, 4, 5], timeDeltas: [1000, 2000, 3000, 4000, 5000] });
  expect([...shares].map(([role, own]) => [role, Object.fromEntries(own)])).toEqual([
    ['a router builds a contribution', { 'everything else': 1, 'adding words': 2, AES: 7 }],
  ]);
});

it('collects a profile for each thread of a process', () => {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-profiles-'));
  try {
    const program = "new (require('node:worker_threads').Worker)('1', { eval: true })";
    spawnSync(process.execPath, [...getProfilingOptions(directory, 'a node'), '--eval', program]);
    expect(describeProfiles(directory).filter((line) => line.includes('a-node'))).toHaveLength(2);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
