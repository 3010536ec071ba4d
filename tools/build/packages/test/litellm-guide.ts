/** Follows the guide's pages for LiteLLM in a project that has `secagg` installed. Only ports and keys are changed. */
import { exec, spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { callLitellm, deployment, type Litellm, startLitellm } from '@secagg/sandbox/litellm';
import { freePort } from '@secagg/test-support/ports';
import { startProvider } from '@secagg/mock-services/provider';
import { eventually } from '@secagg/test-support/wait';
import { readGuideBlocks, readGuideCommands } from '@secagg/testbed/guide';
import { findNodeToken } from '@secagg/testbed/node-token';
import { createQuestion, MOCK_KEY, MOCK_MODELS, startMockGateway } from '@secagg/test-support/mock-gateway';
import { parse } from 'yaml';
import { environment } from './installed-package';

/** The mock model behind each name in the guide. */
const MOCK_BY_NAME = { 'claude-3-haiku': 'usual', 'gpt-4o-mini': 'better', 'gemini-flash': 'worse', 'gpt-4o': 'judge' };

function openShell(cwd: string) {
  const PATH = join(cwd, 'node_modules/.bin') + delimiter + process.env.PATH;
  const options = { cwd, env: { ...environment, PATH } };
  const groups: number[] = [];
  return {
    run: async (command: string) => (await promisify(exec)(command, options)).stdout,
    /** Starts a node, and returns its output so far. */
    async start(command: string): Promise<string> {
      const child = spawn(command, { ...options, shell: true, detached: true });
      let log = '';
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk: Buffer) => (log += chunk.toString()));
      await eventually(command, () => log.includes('listening') || child.exitCode !== null);
      if (child.exitCode !== null) throw new Error(`${command} exited:\n${log}`);
      groups.push(child.pid as number);
      return log;
    },
    close(): void {
      for (const group of groups) process.kill(-group, 'SIGKILL');
      rmSync(join(cwd, 'secagg-node'), { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

/** Returns the output of the page's `secagg doctor` command. Rejects if any command fails. */
export async function followRoutingGuide(cwd: string): Promise<string> {
  const nodePort = await freePort();
  const shell = openShell(cwd);
  const provider = await startProvider(() => 'OK');
  let litellm: Litellm | undefined;
  try {
    let output = '';
    for (const command of readGuideCommands('docs/features/route-requests', 'Quick start')) {
      if (command.endsWith(' &')) await shell.start(`${command.slice(0, -2)} --port ${nodePort}`);
      else output = await shell.run(command);
    }
    // `litellm init` prints the settings as its second paragraph.
    const settings = parse(output.split('\n\n')[1]) as object;
    const variables = /^ {2}export .*/m.exec(output)?.[0];
    const token = (await shell.run(`${variables} && printenv ROUTER_NODE_TOKEN`)).trim();
    const models = ['gpt-4o', 'gpt-4o-mini'].map((name) => deployment(name, provider.url));
    litellm = await startLitellm({
      folder: cwd,
      config: { model_list: models, general_settings: { master_key: MOCK_KEY }, ...settings },
      modules: [],
      // The default timeout would make the test depend on the speed of the machine.
      environment: {
        ROUTER_NODE_URL: `http://127.0.0.1:${nodePort}`,
        ROUTER_NODE_TOKEN: token,
        ROUTER_NODE_TIMEOUT_MS: '10000',
      },
    });
    const [doctor] = readGuideCommands('docs/features/route-requests', 'Check the setup');
    return await shell.run(doctor.replace('YOUR-KEY', MOCK_KEY).replace('http://127.0.0.1:4000', litellm.url));
  } finally {
    await litellm?.process.stop();
    provider.close();
    shell.close();
  }
}

/** Sends traffic until the node has judged a request, and returns the output of `status` and `compare`. */
export async function followComparisonGuide(cwd: string): Promise<{ status: string; compare: string }> {
  const page = 'docs/features/find-a-cheaper-model';
  const [nodePort, port] = [await freePort(), await freePort()];
  const readCommand = (heading: string): string => {
    const commands = readGuideCommands(page, heading);
    expect(commands).toHaveLength(1);
    return commands[0].replace('sk-...', MOCK_KEY).replace(':4000', `:${port}`);
  };
  const shell = openShell(cwd);
  const provider = await startMockGateway();
  let litellm: Litellm | undefined;
  try {
    const output = await shell.start(`${readCommand('Compare live traffic')} --port ${nodePort}`);
    const authorization = `Bearer ${findNodeToken(join(cwd, 'secagg-node'))}`;
    const [documented] = readGuideBlocks(page, 'Compare live traffic', 'yaml');
    const settings = documented.replace(':8500', `:${nodePort}`).replace('Bearer TOKEN', authorization);
    expect(output).toContain(settings.replace(authorization, 'Bearer <token>'));

    const models = Object.entries(MOCK_BY_NAME).map(([name, mock]) => {
      const { usd } = MOCK_MODELS[mock];
      const parameters = { api_key: MOCK_KEY, input_cost_per_token: usd, output_cost_per_token: usd };
      return { ...deployment(mock, provider.url, {}, parameters), model_name: name };
    });
    const config = { model_list: models, general_settings: { master_key: MOCK_KEY }, ...(parse(settings) as object) };
    const proxy = await startLitellm({ folder: cwd, config, modules: [], environment: {}, port });
    litellm = proxy;

    let sent = 0;
    const sendUntilJudged = async (): Promise<boolean> => {
      const body = { model: 'claude-3-haiku', messages: [{ role: 'user', content: createQuestion(sent++) }] };
      await callLitellm(proxy, '/v1/chat/completions', body, { authorization: `Bearer ${MOCK_KEY}` });
      const response = await fetch(`http://127.0.0.1:${nodePort}/v1/recommendations`, { headers: { authorization } });
      return /"(wins|ties)":[1-9]/.test(await response.text());
    };
    await eventually('a judged request', sendUntilJudged, 280_000);
    const status = await shell.run(readCommand('Read the result'));

    writeFileSync(join(cwd, 'prompts.csv'), ['prompt', ...[3, 4, 5].map(createQuestion)].join('\n'));
    return { status, compare: await shell.run(readCommand('Compare a file of prompts')) };
  } finally {
    await litellm?.process.stop();
    provider.close();
    shell.close();
  }
}
