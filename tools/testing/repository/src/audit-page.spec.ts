/** Checks the files that docs/design/audit.md lists. Its tables separate directories from names, which lint cannot join. */
import { readText, trackedFiles } from './tree';

const claims = readText('docs/design/audit.md').split(/^### /m).slice(1);

function listPaths(claim: string, kind: 'Source' | 'Specs'): string[] {
  const rows = claim.split('\n').filter((line) => line.startsWith(`| ${kind} |`));
  return rows.flatMap((row) => {
    const [directory, ...names] = [...row.matchAll(/`([^`]+)`/g)].map(([, text]) => text);
    return names.map((name) => `${directory}/${name}`);
  });
}

describe.each(['Source', 'Specs'] as const)('the rows of the kind %s', (kind) => {
  it('appear under every claim', () => {
    expect(claims).not.toEqual([]);
    expect(claims.filter((claim) => listPaths(claim, kind).length === 0)).toEqual([]);
  });

  it('name only files that exist', () => {
    const tracked = new Set(trackedFiles());
    expect(claims.flatMap((claim) => listPaths(claim, kind)).filter((path) => !tracked.has(path))).toEqual([]);
  });
});

it('lists no source file of the coordinator', () => {
  const sources = claims.flatMap((claim) => listPaths(claim, 'Source'));
  expect(sources.filter((path) => path.includes('/coordinator/'))).toEqual([]);
});

it('lists only specs that the gate runs', () => {
  const specs = claims.flatMap((claim) => listPaths(claim, 'Specs'));
  expect(specs.filter((path) => /\.(full|scheduled)\./.test(path))).toEqual([]);
});
