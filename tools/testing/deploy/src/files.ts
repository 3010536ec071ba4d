/** Helpers to read the files in deploy/ and to run the tools that validate them. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { parse } from 'yaml';

export const workspace = join(__dirname, '../../../..');
export const CLI = findShippedProgram('cli');
/** Defines the `secagg` command in a shell script. */
export const CLI_FUNCTION = `secagg() { "${process.execPath}" "${CLI}" "$@"; }`;
export const deployPath = (...names: string[]): string => join(workspace, 'deploy', ...names);
export const readDeployText = (...names: string[]): string => readFileSync(deployPath(...names), 'utf8');
export const readDeployYaml = (...names: string[]): unknown => parse(readDeployText(...names), { merge: true });

/** Returns the full path of a command, or undefined if it is not installed, so that tests can be skipped. */
export const findExecutable = (name: string): string | undefined =>
  [...(process.env.PATH ?? '').split(':'), '/usr/sbin', join(homedir(), '.cache/secagg-tools/bin')]
    .map((directory) => join(directory, name))
    .find((path) => existsSync(path));

export function run(program: string, args: readonly string[], input = ''): { status: number | null; output: string } {
  const { status, stdout, stderr } = spawnSync(program, args, { input, encoding: 'utf8' });
  return { status, output: `${stdout}${stderr}` };
}

/** Returns the first code block after a heading of a page in docs. */
export function readCodeBlock(page: string, heading: string, language: string): string {
  const [, section] = readFileSync(join(workspace, 'docs', page), 'utf8').split(`# ${heading}\n`);
  return section.split(`\`\`\`${language}\n`)[1].split('```')[0];
}

/** The settings in the documented example of a node's configuration. */
interface SystemdNodeConfig {
  readonly id: string;
  readonly cluster: string;
  readonly coordinatorUrl: string;
  readonly identityKeyFile: string;
  readonly storeKeyFile: string;
  readonly authorityKeyFile: string;
}

export const readSystemdNodeConfig = (): SystemdNodeConfig =>
  JSON.parse(readCodeBlock('reference/deploy.md', 'Under systemd', 'json')) as SystemdNodeConfig;
