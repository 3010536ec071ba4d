/** Runs in a child process, because a file size limit would also affect Jest. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { listRegistryPackages } from '@secagg/test-support/packages';
import { useTestFolder } from '../../test/support/test-directory';

const directory = useTestFolder();

const PROGRAM = `
  import { execFileSync } from 'node:child_process';
  import { Database } from './database';

  const limitFileSize = (bytes) => execFileSync('prlimit', ['--pid', String(process.pid), '--fsize=' + bytes + ':']);
  const migrations = [{ number: 1, sql: 'CREATE TABLE a (id INTEGER PRIMARY KEY)' }];
  const open = () => Database.open(process.env.FILE, migrations);
  const report = (action) => {
    try {
      console.log(JSON.stringify(action()));
    } catch (error) {
      console.log(error.message);
    }
  };

  const failed = open();
  failed.insert('a', { id: 1 });
  limitFileSize(0);
  report(() => failed.insert('a', { id: 2 }));
  report(() => failed.close());
  const reopened = open();
  report(() => reopened.insert('a', { id: 2 }));
  report(() => reopened.close());
  limitFileSize('unlimited');
  report(() => failed.insert('a', { id: 3 }));
  report(() => open().all('SELECT id FROM a'));
`;

(process.platform === 'linux' ? it : it.skip)('reopens a database in the same process after a disk failure', () => {
  const { outputFiles } = buildSync({
    stdin: { contents: PROGRAM, resolveDir: __dirname },
    tsconfig: join(__dirname, '../../../../../tsconfig.base.json'),
    bundle: true,
    external: listRegistryPackages(join(__dirname, '../../../../..')),
    platform: 'node',
    write: false,
    logLevel: 'error',
  });
  const env = { PATH: process.env.PATH, FILE: join(directory(), 'x.db') };
  const output = execFileSync(process.execPath, { input: outputFiles[0].text, cwd: __dirname, env, encoding: 'utf8' });
  expect(output.trimEnd().split('\n')).toEqual([
    ...Array<unknown>(4).fill(expect.stringContaining('disk I/O error')),
    'database is not open',
    '[[1]]',
  ]);
});
