/** The terminal forms of `status`, `doctor`, `check-source` and `preview`. If one fails, its report already lists the fixes. */
import { type Overview, type ParentCohorts } from '@secagg/client';
import { shellQuote } from '@secagg/host/shell-quote';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { type Diagnosis } from '../../doctor/finding';
import { type Preview } from '../../preview/report';
import { type SpanCheck } from '../../source-check/report';
import { type SignalCheck } from '../../source-check/signals/report';
import { type ServiceStatus } from '../../status/service-status';
import { type Invocation, type Step, type TerminalForms } from '../form';
import { nameClusterOptions, repeatLocation, repeatOptions, suggest, suggestForService } from '../suggestions';

type FirstSteps = NonNullable<Overview['clusters'][number]['first_steps']>;

/** Shows the dashboard's steps. It omits their examples, which work only in the directory in which the fleet runs. */
function followFirstSteps(steps: FirstSteps, invocation: Invocation): Step {
  const purpose = steps.map(({ text }) => text).join('. Then ');
  const command = steps.at(-1)?.command;
  if (!command?.length) return [purpose];
  // Only an operator's key can start a round, so that command has no option for a token.
  const token = command.includes('start') ? [] : repeatOptions(invocation, 'tokenFile');
  const [name, ...args] = command;
  const suggested = suggest(invocation, shellQuote(name), ...args, ...repeatLocation(invocation.args[0]), ...token);
  return [purpose, nameClusterOptions(suggested, invocation)];
}

function chooseFleetStep({ clusters }: Overview, invocation: Invocation): Step {
  const published = clusters.find(({ latest, first_steps: steps }) => latest?.phase === 'published' && !steps);
  if (!published) {
    const steps = clusters.find((cluster) => cluster.first_steps)?.first_steps;
    if (steps) return followFirstSteps(steps, invocation);
    return ['check again after the next round', suggestForService(invocation, 'status')];
  }
  const name = clusterName(published.cluster, invocation.target.fleet);
  if (name === published.cluster) return ["read the result with `secagg round result` and the fleet's authority.pub"];
  const selection = clusters.length > 1 ? ['--cluster', name] : [];
  return ['see the latest result', suggestForService(invocation, 'round result', ...selection)];
}

// A response may have unknown fields, so `in` alone does not narrow its type.
const isParent = (status: ServiceStatus): status is ParentCohorts => 'cohorts' in status;
const isFleet = (status: ServiceStatus): status is Overview => 'clusters' in status;

function chooseStep(status: ServiceStatus, invocation: Invocation): Step {
  if (isParent(status)) return ["verify the parent's totals with `secagg total`"];
  if (isFleet(status)) return chooseFleetStep(status, invocation);
  if (status.standalone) return ['send traffic through your gateway, and check again'];
  return invocation.args[0] === undefined && status.signal_round
    ? ['see the latest result', suggest(invocation, 'round result')]
    : ["see the node's privacy budget", suggestForService(invocation, 'budget show')];
}

export const DIAGNOSIS_FORMS = {
  status: (status: ServiceStatus, invocation) => ({ next: chooseStep(status, invocation) }),
  'check-source': (check: SpanCheck | SignalCheck) => ({
    next: [
      'commands' in check
        ? 'run the commands under "Try it on this machine"'
        : "export your application's spans to your node, and run `secagg names`",
    ],
  }),
  preview: (_preview: Preview) => ({ next: ['try other options, or create the fleet with one of these commands'] }),
  doctor: ({ well }: Diagnosis) => ({
    next: well
      ? ['monitor the running service with `secagg status`']
      : ['resolve the warnings above, and repeat this command'],
  }),
} satisfies TerminalForms;
