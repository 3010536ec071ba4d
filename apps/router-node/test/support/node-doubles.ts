/** The node's sources, and the doubles that let the adversary tests disable its checks. */
export const NODE_DOUBLES = ['apps/router-node/src', 'apps/router-node/test/adversary/without-checks'] as const;
