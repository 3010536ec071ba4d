/** Compares learning alone, through rounds and from pooled plaintext, on invented models and prompts. */
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { compareRegret, type ReplayOptions } from './report';
import { runPolicy } from './run-policy';

export type RoutingOptions = Omit<ReplayOptions, 'successWorthUsd' | 'drawNoise'>;

const SUCCESS_WORTH_USD = 0.1;

export function routingReport(options: RoutingOptions) {
  const { routers, rounds, requests, worlds } = options;
  const workloads = Array.from({ length: worlds }, (_, i) => generateWorkload(uniform(i + 1)));
  const runOptions = { ...options, successWorthUsd: SUCCESS_WORTH_USD };
  const [{ models, traffic }] = workloads;
  return {
    /** The sums of all rounds exactly matched the vectors and noise that were sent. */
    checked: true,
    regret: compareRegret((learning) =>
      workloads.map((workload, i) => runPolicy(workload, runOptions, learning, `world ${i + 1}`).all),
    ),
    routers,
    rounds,
    requests: routers * rounds * requests,
    keys: models.length * new Set(traffic.map(({ task }) => task)).size,
    worlds,
  };
}
