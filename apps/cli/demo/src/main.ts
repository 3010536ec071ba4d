import { fileURLToPath } from 'node:url';
import { getErrorMessage } from '@secagg/host/faults';
import { exitAfterOutput, runTool } from '@secagg/sandbox/command-line';
import { runAttackDemo } from './attack/attack-demo';
import { type Attack, MALICIOUS_ROUTER_COMMAND, runMaliciousRouter } from './attack/malicious-router';
import { runDemo } from './demo';
import { runGateways } from './gateways';
import { runIncident } from './litellm-incident';
import { runLatency } from './litellm-latency';
import { type DemoOptions, parseOptions } from './options';

const app = (name: string) => fileURLToPath(new URL(`../../apps/${name}/main.js`, import.meta.url));

async function demo(options: DemoOptions): Promise<number> {
  try {
    const scripts = { coordinator: app('coordinator'), routerNode: app('router-node') };
    const print = (text: string) => process.stdout.write(`${text}\n`);
    const callback = fileURLToPath(new URL('../../../deploy/litellm/secagg_router.py', import.meta.url));
    const context = { scripts, print };
    if (options.malicious > 0) return await runAttackDemo(options, context, fileURLToPath(import.meta.url));
    if (options.litellmIncident) return await runIncident(callback, context);
    if (options.litellmLatency) return await runLatency(callback, context);
    return await (options.litellm ? runGateways(callback, context) : runDemo(options, context));
  } catch (error) {
    process.stderr.write(`demo: ${getErrorMessage(error)}\n`);
    return 1;
  }
}

const args = process.argv.slice(2);
if (args[0] === MALICIOUS_ROUTER_COMMAND) process.stdout.write(await runMaliciousRouter(JSON.parse(args[1]) as Attack));
else await exitAfterOutput(await runTool(() => parseOptions(args), demo));
