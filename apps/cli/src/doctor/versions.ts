/** Reports the versions of Secagg and Node.js. */
import { version } from '../../package.json';
import { nodeWithoutFixes, type Owner } from './conditions';
import { type Finding, ok, report } from './finding';

/** The last day of each major version's security fixes, from https://github.com/nodejs/Release. */
const END_OF_LIFE: Readonly<Record<number, string | undefined>> = {
  26: '2029-04-30',
};

/** A version of Node.js that is later than this release gets no note. */
export function checkVersions(owner: Owner, node: string = process.versions.node, nowMs: number = Date.now()): Finding {
  const versions = `secagg ${version}, Node ${node}`;
  const end = END_OF_LIFE[parseInt(node, 10)];
  if (end === undefined || new Date(nowMs).toISOString().slice(0, 10) <= end) return ok('versions', versions);
  return report(nodeWithoutFixes({ owner, versions, end }), owner);
}
