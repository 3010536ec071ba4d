/** Distinguishes names that should match the catalogue from models that only this member uses. */
import { type Problem } from '@secagg/node-feature/warning';
import { type Participation } from '@secagg/protocol';
import { type StoreStatus } from '../worker/observations/messages';

type Names = Pick<StoreStatus, 'waiting' | 'names' | 'missingKeys' | 'nearMatch'>;
type PastRound = Pick<Participation, 'outcome' | 'observations'>;

/** @param participations the node's rounds, oldest first */
export function checkNames(held: Names, participations: Iterable<PastRound>): Problem[] {
  const { waiting, names, missingKeys, nearMatch } = held;
  // Unlisted pairs in signals have their own warning.
  if (waiting === 0 || names.catalogue === null || names.unlisted === 0) return [];
  const [mostCommon] = Object.entries(missingKeys).sort(([, a], [, b]) => b - a);
  // The first request after a round proves nothing, so also consider what that round counted.
  const counted = [...participations].filter(({ outcome }) => outcome === 'included').at(-1)?.observations ?? 0;
  const detail =
    `rounds cannot use ${names.unlisted} pending ${names.unlisted === 1 ? 'request' : 'requests'}, because the ` +
    `catalogue lacks the model or task${mostCommon ? ` (most often ${mostCommon[0]})` : ''}`;
  const problem = { reason: 'names_unlisted', detail, command: 'secagg names' };
  if (nearMatch)
    return [
      { ...problem, action: `if ${nearMatch.key} is the fleet's ${nearMatch.nearest}, map it in \`aliasesFile\`` },
    ];
  if (names.listed === 0 && counted === 0)
    return [
      {
        ...problem,
        action: 'no request matches; if the fleet lists the same models under other names, map them in `aliasesFile`',
      },
    ];
  return [
    {
      ...problem,
      action:
        "this is expected for your own models; if other members use them too, ask the fleet's operator to add them",
      severity: 'note',
    },
  ];
}
