// Derives the quorum and the pieces for a committee of m members with threshold t (docs/design/protocol.md,
// "Overview").
import { check } from './errors.mjs';

export function describeCommittee(m, t) {
  check(t >= 1 && 2 * t - 1 <= m && m <= 30, 'policy', `invalid committee: ${m} members with threshold ${t}`);
  let count = 1;
  for (let i = 1; i < t; i++) count = (count * (m - i + 1)) / i;
  check(count <= 256, 'policy', `a committee of ${m} with threshold ${t} needs ${count} pieces (limit: 256)`);
  return {
    size: m,
    threshold: t,
    quorum: Math.floor((m + t - 1) / 2) + 1,
    usableThreshold: Math.min(m, 2 * t - 1),
    pieces: subsets(m, t - 1).sort((a, b) => a - b),
  };
}

function subsets(m, size, from = 0) {
  if (size === 0) return [0];
  const found = [];
  for (let j = from; j < m; j++) for (const rest of subsets(m, size - 1, j + 1)) found.push(2 ** j + rest);
  return found;
}

export const holds = (member, piece) => Math.floor(piece / 2 ** member) % 2 === 0;
