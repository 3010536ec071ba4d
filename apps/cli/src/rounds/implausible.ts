import { type ImplausibleGroup } from '@secagg/protocol';

/** Describes a sum that honest routers could not have produced. */
export const describeImplausible = ({ routers, reason, key, field }: ImplausibleGroup): string =>
  `honest routers cannot have produced the sum of ${routers.join(', ')}: ` +
  `${reason}${key === undefined ? '' : `, ${field} of ${key}`}`;
