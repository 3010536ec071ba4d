/** Defines the end-to-end benchmarks of vector rounds. */
import { withCluster } from '../services';
import { VectorCluster } from './cluster';
import { measureVectorRounds } from './rounds';
import { isolated } from '../benchmark';

const SUITES = [
  ['vector_pad_d100000', 'pad'],
  ['vector_rlwe_d100000', 'rlwe-4096'],
] as const;

/** By default, a node waits five to six seconds before it sends a vector of this length. */
export const vectorFigures = SUITES.map(([prefix, suite]) =>
  isolated(`${prefix}_round_s`, { target: 9, stretch: 6.5 }, ({ scripts, note }) =>
    withCluster(
      (directory) => new VectorCluster(directory, scripts, suite),
      (cluster) => measureVectorRounds(cluster, (name, value) => note(`${prefix}_${name}`, value)),
    ),
  ),
);
