/** Runs `secagg` with only the environment that a test supplies, and checks that its failures reveal no password. */
import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PASSWORD } from '@secagg/fixtures/postgres';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { secagg as runInProcess } from '../../apps/cli/test/support/secagg';

interface Ended {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** @param getDirectory returns the commands' working directory */
export function createCommandRunner(getDirectory: () => string) {
  const secaggScript = findShippedProgram('cli');

  const secagg = (args: readonly string[], environment: Record<string, string> = {}): Promise<Ended> =>
    new Promise((done) => {
      const env = { PATH: process.env.PATH ?? '', ...environment };
      execFile(process.execPath, [secaggScript, ...args], { cwd: getDirectory(), env }, (error, out, err) =>
        done({ code: error ? Number(error.code) : 0, out, err }),
      );
    });

  /** Runs a command that fails, in this process, and returns its message. */
  const expectFailure = async (args: readonly string[], environment: Record<string, string> = {}): Promise<string> => {
    const home = process.cwd();
    const replaced = jest.replaceProperty(process, 'env', { PATH: process.env.PATH, ...environment });
    process.chdir(getDirectory());
    const {
      status: code,
      out,
      err,
    } = await runInProcess(...args).finally(() => {
      process.chdir(home);
      replaced.restore();
    });
    // Exit status 1 is a failed operation, 2 is a usage error, and 78 is an invalid setting.
    expect({ known: [1, 2, 78].includes(code), out }).toEqual({ known: true, out: '' });
    expect(err).toMatch(/^(secagg|error): /);
    expect(err).not.toContain(PASSWORD);
    expect(err).not.toMatch(/\n +at /);
    return err;
  };

  /** Installs a wrapper around a real command that records its arguments, which any local user could see. */
  const watchedProgram = (name: string): Record<string, string> => {
    const folder = join(getDirectory(), 'watched');
    mkdirSync(folder, { recursive: true });
    writeFileSync(
      join(folder, name),
      `#!/bin/sh\necho "$0 $*" >> "${folder}/arguments"\nexec env PATH="$REAL_PATH" ${name} "$@"\n`.replace(
        '$REAL_PATH',
        process.env.PATH ?? '',
      ),
    );
    chmodSync(join(folder, name), 0o755);
    return { PATH: `${folder}:${process.env.PATH ?? ''}` };
  };

  return { secagg, expectFailure, watchedProgram };
}
