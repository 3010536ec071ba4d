/**
 * Follows the quick start in docs/reference/litellm.md in a project that has `secagg` installed. Only the ports are
 * changed.
 */
import { exec, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { deployment, type Litellm, startLitellm } from '@secagg/sandbox/litellm';
import { freePort } from '@secagg/sandbox/ports';
import { startProvider } from '@secagg/sandbox/provider';
import { eventually } from '@secagg/sandbox/wait';
import { parse } from 'yaml';
import { workspace } from './examples';

const KEY = 'sk-guide';

function readCommands(heading: string): string[] {
  const page = readFileSync(join(workspace, 'docs/reference/litellm.md'), 'utf8');
  const [, block] = new RegExp(`^## ${heading}\\n.*?\`\`\`sh\\n(.*?)\\n\`\`\``, 'ms').exec(page) ?? [];
  return block.split('\n');
}

/** Returns the output of the guide's `secagg doctor` command. Rejects if any command fails. */
export async function followLitellmGuide(cwd: string, environment: NodeJS.ProcessEnv): Promise<string> {
  const nodePort = await freePort();
  const nodeUrl = `http://127.0.0.1:${nodePort}`;
  const options = { cwd, env: environment };
  const run = async (command: string) => (await promisify(exec)(command, options)).stdout;
  const groups: number[] = [];
  const start = async (command: string) => {
    const child = spawn(command, { ...options, shell: true, detached: true });
    let log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (log += chunk.toString()));
    await eventually(command, () => log.includes('listening') || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(`${command} exited:\n${log}`);
    groups.push(child.pid as number);
  };
  const provider = await startProvider(() => 'OK');
  let litellm: Litellm | undefined;
  try {
    let output = '';
    for (const command of readCommands('Quick start')) {
      if (command.endsWith(' &')) await start(`${command.slice(0, -2)} --port ${nodePort}`);
      else output = await run(command);
    }
    // `litellm init` prints the settings as its second paragraph.
    const settings = parse(output.split('\n\n')[1]) as object;
    const models = ['gpt-4o', 'gpt-4o-mini'].map((name) => deployment(name, provider.url));
    litellm = await startLitellm({
      folder: cwd,
      config: { model_list: models, general_settings: { master_key: KEY }, ...settings },
      modules: [],
      // The default timeout would make the test depend on the speed of the machine.
      environment: { ROUTER_NODE_URL: nodeUrl, ROUTER_NODE_TIMEOUT_MS: '10000' },
    });
    const [doctor] = readCommands('Check the setup');
    return await run(doctor.replace('YOUR-KEY', KEY).replace('http://127.0.0.1:4000', litellm.url));
  } finally {
    await litellm?.process.stop();
    provider.close();
    for (const group of groups) process.kill(-group, 'SIGKILL');
  }
}
