/** Another program may listen on a fixed port, so a spec that needs an unreachable service must claim its own. */
import { readText, trackedFiles } from './tree';

/** The ports 1 and 9, in a URL, in a setting or as the coordinator's port in a node's environment. */
const FIXED_PORT =
  /(\/\/[^\s/]+:|127\.0\.0\.1:|localhost:|(\bport|Port|_PORT)["']? ?[:=] ?["']?|environment\([^,()]+, )[19](?![\w.:\]])/;

it.each([
  'http://[::1]:PORT',
  'postgres://user:secret@localhost:PORT/db',
  '{ port: PORT }',
  "SECAGG_PORT: 'PORT'",
  'environment(id, PORT)',
])('recognises a fixed port in %j', (template) => {
  const isFixed = (port: number): boolean => FIXED_PORT.test(template.replace(/\bPORT/, String(port)));
  expect([1, 9, 9500].map(isFixed)).toEqual([true, true, false]);
});

it('finds the ports 1 and 9 in no spec or fixture', () => {
  const directories = ['e2e', 'libs/support', 'tools/testing', '*/test', '*/tests'];
  const patterns = directories.flatMap((directory) =>
    ['ts', 'mjs', 'cjs', 'py'].map((type) => `${directory}/*.${type}`),
  );
  const uses = trackedFiles('*.spec.ts', ...patterns).flatMap((path) =>
    readText(path)
      .split('\n')
      .flatMap((line, index) => (FIXED_PORT.test(line) ? `${path}:${index + 1}: use claimUnreachableUrl()` : [])),
  );
  expect(uses).toEqual([]);
});
