/**
 * A fleet on a Docker engine, on which a spec follows the manual. The maintainer, the server and four members each have
 * their own directory and Compose project, and reach the coordinator only through nginx, with a private authority.
 *
 * The files and commands differ from the printed ones only in the names, the images, the published ports, the members,
 * the timing of rounds and the budget.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type PublishedSignal, type RouterNodeStatus } from '@secagg/client';
import { findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { findFreePorts } from '@secagg/test-support/ports';
import { configureNginx, NGINX } from '@secagg/testbed/nginx';
import { stringify } from 'yaml';
import { deployPath, readCodeBlock, readDeployText, workspace } from '../../src/files';
import { DockerEngine } from './docker-engine';
import { MEMBERS, MODELS, SHORT_PERIOD, waitFor } from './systemd-deployment';

/** The traffic that examples/traffic.mjs reports to each node. */
const REQUESTS_PER_MODEL = 800;
const SUCCESS_RATES = { 'gpt-4o': 0.9, 'gpt-4o-mini': 0.98 };
/** `.ci/install-programs` installs LiteLLM's package from PyPI here, with its own Python. */
const TOOLS = join(homedir(), '.cache/secagg-tools');
const LITELLM = join(TOOLS, 'litellm-latest/bin/litellm');
export const HAS_LITELLM = existsSync(LITELLM);
export const REPORT_TRAFFIC = `sh -c 'node /examples/traffic.mjs --local --models ${MODELS} $ROUTER_NODE_URL'`;
/** The nodes share the machine with other specs, so they get more time than the default to prepare a contribution. */
export const EXTRA_ROUND_MS = 20_000;
/** This member reaches the coordinator through an outgoing proxy. */
export const PROXIED_MEMBER = 'lima';

/** Logs each tunnel, and connects it to the address in its arguments. */
const PROXY_SCRIPT = `http.createServer().on('connect', ({ url }, client) => {
  console.log('CONNECT', url);
  const server = net.connect(process.argv[2], process.argv[1], () => client.write('HTTP/1.1 200 OK\\r\\n\\r\\n'));
  stream.pipeline(client, server, client, () => {});
}).listen(3128)`;

export class ComposeDeployment {
  readonly engine = new DockerEngine();
  /** The address of the interface docker0, at which every container can reach the host. */
  bridgeAddress = '';
  url = '';
  private firstPort = 0;
  private readonly projects = new Set<string>();

  /** Builds the images, starts nginx, and gives every machine its Compose file. */
  async start(): Promise<void> {
    await this.engine.start();
    const bridge = await this.engine.run('ip -4 -oneline address show docker0');
    this.bridgeAddress = String(/inet ([\d.]+)/.exec(bridge)?.[1]);
    this.firstPort = await findFreePorts(2);
    this.url = `https://${this.bridgeAddress}:${this.firstPort}`;
    await this.startNginx();
    this.addProject('maintainer', enableLines(readDeployText('compose/maintainer.yml'), 'ca.pem'));
    const server = readDeployText('compose/coordinator.yml');
    this.addProject('server', server.replace('127.0.0.1:8400:', `127.0.0.1:${this.firstPort + 1}:`));
    for (const member of MEMBERS) this.addMember(member);
    for (const machine of ['maintainer', ...MEMBERS]) await this.run(machine, 'install -m 644 ../tls/ca.pem .');
  }

  /** Adds the project `trial`, with the evaluation fleet. */
  addEvaluationFleet(): void {
    const file = readDeployText('compose/compose.yml')
      .replaceAll('image: secagg/', `image: ${this.engine.prefix}/`)
      .replace(/(?<=context: |- |')\.\.?\//g, (path) => `${deployPath('compose')}/${path}`);
    this.addProject('trial', file);
  }

  /** Adds the project `litellm` for a member. Its image runs the package from PyPI, which is mounted to save a copy. */
  async addLitellm(member: string): Promise<void> {
    const { directory, prefix } = this.engine;
    const printed = readCodeBlock('guide/join-with-compose.md', 'Connect LiteLLM in a container', 'yaml');
    const file = this.localize(member, printed).replace(/ghcr\.io\S+/, `${prefix}/litellm`);
    this.addProject('litellm', `name: litellm\n${file}`);
    const litellm = {
      volumes: [`${TOOLS}:${TOOLS}:ro`],
      environment: {
        LITELLM_LOCAL_MODEL_COST_MAP: 'True',
        LITELLM_MASTER_KEY: `sk-${randomBytes(32).toString('hex')}`,
      },
    };
    writeFileSync(join(directory, 'litellm/compose.override.yml'), stringify({ services: { litellm } }));
    const models = [
      { model_name: 'gpt-4o', litellm_params: { model: 'gpt-4o', api_key: 'none', mock_response: 'Hi' } },
    ];
    const callback = readCodeBlock('guide/connect-a-gateway.md', 'LiteLLM', 'yaml');
    writeFileSync(join(directory, 'litellm/config.yaml'), stringify({ model_list: models }) + callback);
    const container = await this.engine.run(`docker create ${prefix}/secagg`);
    await this.engine.run(
      `docker commit --change 'USER 0' --change 'ENTRYPOINT ["${LITELLM}"]' ${container} ${prefix}/litellm
      docker rm ${container}`,
    );
  }

  /** Returns the network that a member's node shares with its gateway. */
  getNetwork(member: string): string {
    return `${this.engine.prefix}-${member}-gateway`;
  }

  /** Reports the example's traffic from a container that has only what the guide gives a gateway. */
  reportFromGateway(member: string, options: string = ''): Promise<string> {
    return this.run(
      member,
      `docker run --rm --network ${this.getNetwork(member)} --env-file gateway.env ${options} --entrypoint '' \\
        --volume ${workspace}/examples:/examples:ro ${this.engine.prefix}/secagg ${REPORT_TRAFFIC}`,
    );
  }

  /** Runs a script in a machine's directory. */
  run(machine: string, script: string): Promise<string> {
    return this.engine.run(`cd ${join(this.engine.directory, machine)}\n${script}`);
  }

  /** Runs a block of the manual. Its comments name the machines, and `machine` is the default and the member. */
  async follow(machine: string, block: string): Promise<string> {
    const outputs: string[] = [];
    for (const part of block.split(/^(?=# On the )/m)) {
      const script = this.localize(machine, part)
        .replace(/\bberlin\.txt/, `${machine}.txt`)
        .replace(/--nodes \S+/, `--nodes ${MEMBERS.join()} ${SHORT_PERIOD}`);
      outputs.push(await this.run(/^# On the (server|maintainer)/.exec(part)?.[1] ?? machine, script));
    }
    return outputs.join('\n');
  }

  /** Runs one of the operator's commands. */
  operate(command: string): Promise<string> {
    return this.run('maintainer', `docker compose exec maintainer secagg ${command}`);
  }

  /** Accepts the exit status of a node that needs attention. */
  async readNodeStatus(member: string): Promise<RouterNodeStatus> {
    const output = await this.run(member, 'docker compose exec node secagg status --json || [ $? = 2 ]');
    return JSON.parse(output) as RouterNodeStatus;
  }

  /** Returns the latest result or that of a round. The command fails unless it has verified the round. */
  async readResult(round?: number): Promise<PublishedSignal> {
    const option = round === undefined ? '' : `--round ${round}`;
    return JSON.parse(await this.operate(`round result --json ${option}`)) as PublishedSignal;
  }

  async reportTraffic(): Promise<void> {
    await Promise.all(MEMBERS.map((member) => this.reportFromGateway(member)));
  }

  /**
   * Reports traffic once for each round, until a new round of every member has exactly that traffic. Earlier rounds can
   * lack a node that has just started, or include the traffic of an aborted round.
   */
  async waitForMatchingRound(): Promise<PublishedSignal> {
    const before = await waitFor('the coordinator', () => this.readLatestRound());
    let reportedAfter: number | undefined;
    return waitFor('a round whose sums match its traffic', async () => {
      const latest = await this.readLatestRound();
      if (latest !== reportedAfter) await this.reportTraffic();
      reportedAfter = latest;
      if (latest === before) return false;
      const result = await this.readResult();
      expect(result.signal.aggregation_round).toBeGreaterThan(before);
      expect(result.participants).toEqual(MEMBERS);
      for (const [model, rate] of Object.entries(SUCCESS_RATES)) {
        const { total_samples: requests, success_rate: success } = findEntry(result, `${model}:general`)!;
        expect(Math.abs(requests - MEMBERS.length * REQUESTS_PER_MODEL)).toBeLessThan(REQUESTS_PER_MODEL / 4);
        expect(Math.abs(success - rate)).toBeLessThan(0.075);
      }
      return result;
    });
  }

  async printLogs(): Promise<void> {
    for (const name of this.projects)
      process.stderr.write(`${name}:\n${await this.run(name, 'docker compose logs --tail 20').catch(String)}\n`);
  }

  /** Deletes the containers, networks and volumes of every project. */
  async removeProjects(): Promise<void> {
    // A project is invalid without its environment file.
    const remove = (name: string) => this.run(name, 'touch node.env gateway.env && docker compose down --volumes');
    await Promise.all([...this.projects].map(remove));
    await this.engine.run(`docker network ls --quiet --filter name=${this.engine.prefix} | xargs -r docker network rm`);
    this.projects.clear();
  }

  async close(): Promise<void> {
    try {
      const pidFile = join(this.engine.directory, 'tls/nginx.pid');
      if (existsSync(pidFile)) process.kill(Number(readFileSync(pidFile, 'utf8')));
      await this.removeProjects();
    } finally {
      await this.engine.close();
    }
  }

  /** Returns 0 before the first round. */
  private async readLatestRound(): Promise<number> {
    const output = await this.operate('round status --json 2>&1 || true');
    const { round, code } = JSON.parse(output) as { round?: number; code?: string };
    if (round === undefined && code !== 'no_round') throw new Error(output);
    return round ?? 0;
  }

  /** Adds the settings from the reference's table to the guide's file. */
  private addMember(member: string): void {
    const image = `${this.engine.prefix}/secagg`;
    this.addProject(member, readCodeBlock('guide/join-with-compose.md', 'Run the node in a container', 'yaml'));
    const isProxied = member === PROXIED_MEMBER;
    const rows = ['NODE_EXTRA_CA_CERTS', 'SECAGG_ALIASES_FILE', ...(isProxied ? ['HTTPS_PROXY'] : [])].map(
      readSettingRow,
    );
    writeFileSync(join(this.engine.directory, member, 'aliases.json'), '{ "models": { "openai/*": "*" } }', {
      mode: 0o644,
    });
    const proxy = {
      image,
      entrypoint: ['node', '-e', PROXY_SCRIPT, this.bridgeAddress, String(this.firstPort)],
      init: true,
      networks: { default: { aliases: ['proxy.example'] } },
    };
    const node = {
      environment: [`SECAGG_PREPARE_MS=${2000 + EXTRA_ROUND_MS}`, ...rows.map(([variable]) => variable)],
      volumes: rows.flatMap(([, ...mounts]) => mounts),
    };
    const services = { node, ...(isProxied && { proxy }) };
    writeFileSync(join(this.engine.directory, member, 'compose.override.yml'), stringify({ services }));
  }

  /** Replaces the printed names with those of a machine in this deployment. */
  private localize(machine: string, printed: string): string {
    const { prefix } = this.engine;
    return printed
      .replace(/registry\.example\/secagg\/(\S+):VERSION/, `${prefix}/$1`)
      .replaceAll('https://secagg.example', this.url)
      .replaceAll('secagg-gateway', this.getNetwork(machine))
      .replace('secagg-member_node', `${prefix}-${machine}_node`)
      .replace('--name secagg-node', `--name ${prefix}-node`);
  }

  /** Lets the engine choose the published ports, because the machine may use the printed ones. */
  private addProject(name: string, printed: string): void {
    const { directory, prefix } = this.engine;
    const file = this.localize(name, printed)
      .replace(/^name: .*/m, `name: ${prefix}-${name}`)
      .replace(/127\.0\.0\.1:(\d+):\1\b/g, '127.0.0.1::$1');
    mkdirSync(join(directory, name));
    writeFileSync(join(directory, name, 'compose.yml'), file);
    this.projects.add(name);
  }

  private async startNginx(): Promise<void> {
    const directory = join(this.engine.directory, 'tls');
    mkdirSync(directory);
    const options = configureNginx(directory, {
      '/etc/nginx/tls/secagg.example.pem': join(directory, 'server.pem'),
      '/etc/nginx/tls/secagg.example.key': join(directory, 'server.key'),
      '127.0.0.1:8400': `127.0.0.1:${this.firstPort + 1}`,
      'listen 443': `listen ${this.bridgeAddress}:${this.firstPort}`,
      'listen [::]:443 ssl;': '',
    });
    const request = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2';
    await this.run(
      'tls',
      `${request} -subj /CN=authority -keyout ca.key -out ca.pem
      ${request} -subj /CN=server -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key \\
        -addext subjectAltName=IP:${this.bridgeAddress} -addext basicConstraints=CA:FALSE
      ${NGINX} ${options.join(' ')} >output.log 2>&1 || { cat output.log; false; }`,
    );
  }
}

/** Returns the variable's line and any mount from the table in "A member's container". */
function readSettingRow(variable: string): string[] {
  const page = readFileSync(join(workspace, 'docs/reference/deploy.md'), 'utf8');
  const row = page.split('\n').find((line) => line.includes(`| \`${variable}=`)) ?? '';
  return [...row.matchAll(/`(.*?)`/g)].map(([, cell]) => cell);
}

/** Removes the comment sign from the settings and mounts that contain a text. */
const enableLines = (file: string, text: string): string =>
  file.replace(/^( +)# (- .*|[A-Z_]+: .*)$/gm, (line, indent: string, content: string) =>
    content.includes(text) ? indent + content : line,
  );
