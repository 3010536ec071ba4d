import { type ImplausibleGroup } from '@secagg/protocol';

/** Describes a group whose sum honest routers could not have produced. */
export const describeImplausible = ({ group, routers, reason, key, field }: ImplausibleGroup): string =>
  `honest routers cannot have produced the sum of group ${group} (${routers.join(', ')}): ` +
  `${reason}${key === undefined ? '' : `, ${field} of ${key}`}`;
