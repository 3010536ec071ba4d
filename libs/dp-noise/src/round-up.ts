/** Rounds a privacy cost up to this many significant digits, so that its display never understates it. */
export function roundUpCost(cost: number, digits = 4): number {
  const nearest = Number(cost.toPrecision(digits));
  if (nearest >= cost) return nearest;
  const exponent = Number(cost.toExponential().split('e')[1]);
  return Number((nearest + 10 ** (exponent + 1 - digits)).toPrecision(digits));
}
