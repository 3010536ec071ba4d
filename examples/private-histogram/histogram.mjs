// Counts values in bins, and estimates quantiles from the noisy counts.

/** Every organisation must use the same edges, and agree on them without looking at the data. */
const EDGES = [250, 500, 750, 1000, 1500, 2000, 3000, 5000, 10_000];
export const LABELS = [
  `below ${EDGES[0]}`,
  ...EDGES.map((edge, i) => (i + 1 < EDGES.length ? `${edge} to ${EDGES[i + 1]}` : `${edge} or more`)),
];

/** Each value adds 1 to exactly one bin, so adding or removing a row changes the counts by an L2 norm of 1. */
export function countValues(values) {
  const counts = LABELS.map(() => 0);
  for (const value of values) counts[EDGES.findLastIndex((edge) => edge <= value) + 1]++;
  return counts;
}

/** Interpolates within a bin. This uses only the published counts, so it costs no privacy budget. */
export function describeQuantile(counts, share, standardError) {
  // Negative counts stay in the sums, because raising them to 0 would inflate the tails.
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total * Math.min(share, 1 - share) <= 3 * standardError * Math.sqrt(counts.length))
    return 'withheld, because there are too few rows for the noise';
  let bin = 0;
  let rank = share * total;
  while (rank > counts[bin]) rank -= counts[bin++];
  if (bin === 0 || bin === EDGES.length) return LABELS[bin];
  const value = EDGES[bin - 1] + ((EDGES[bin] - EDGES[bin - 1]) * rank) / counts[bin];
  return `about ${Number(value.toPrecision(3))}, in the bin ${LABELS[bin]}`;
}
