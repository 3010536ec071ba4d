export function deriveBounds(config: object): { tau: bigint; nu: bigint };
export function computeMinClipNorm(config: object): bigint;
