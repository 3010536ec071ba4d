/** Defines the end-to-end benchmarks of vector rounds. */
import { type Bench } from '../bench';
import { withCluster } from '../services';
import { VectorCluster } from './cluster';
import { measureVectorRounds } from './rounds';

const SUITES = [
  ['vector_pad_d100000', 'pad'],
  ['vector_rlwe_d100000', 'rlwe-4096'],
] as const;

/** By default, a node waits five to six seconds before it sends a vector of this length. */
export const vectorFigures = SUITES.map(([prefix, suite]) => ({
  name: `${prefix}_round_s`,
  target: 9,
  stretch: 6.5,
  alone: true as const,
  measure: ({ scripts, notes }: Bench) =>
    withCluster(
      (directory) => new VectorCluster(directory, scripts, suite),
      (cluster) => measureVectorRounds(cluster, (name, value) => void notes.push({ name: `${prefix}_${name}`, value })),
    ),
}));
