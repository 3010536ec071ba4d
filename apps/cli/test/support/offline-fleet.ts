/** Creates fleets of six nodes whose coordinator is unreachable, for tests of their policies. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { FleetDirectory } from '../../src/fleet-directory/fleet-directory';
import { json, secagg } from './secagg';

export function useOfflineFleets() {
  const root = mkdtempSync(join(tmpdir(), 'secagg-policy-'));
  afterAll(() => rmSync(root, { recursive: true }));
  let fleets = 0;

  async function prepare() {
    const path = join(root, `fleet-${fleets++}`);
    const toArguments = (command: string): string[] => [...command.split(' '), '--json', '--dir', path];
    const readPairs = () => new FleetDirectory(path).policy().clusters[0].layout?.pairs;
    return {
      init: `fleet init acme --cluster eu --nodes a,b,c,d,e,f --coordinator ${await claimUnreachableUrl()}`,
      readPairs,
      readQuota: () => readPairs()?.quota,
      /** Returns the command's warnings. */
      run: async (command: string) => (((await json(...toArguments(command))).warnings ?? []) as string[]).join('\n'),
      readOutput: (command: string) => json(...toArguments(command)),
      readError: async (command: string) => (await secagg(...toArguments(command))).err,
    };
  }

  async function create(options: string) {
    const fleet = await prepare();
    return { ...fleet, warnings: await fleet.run(`${fleet.init} ${options}`) };
  }

  return { prepare, create };
}
