/** Explains the measures that a result lacks or only bounds. The pages bundle this module, so it must not depend on zod. */
import { BOUNDED_MEASURES, PRESENCE_MEASURES } from '../signal/measures';
import { type DecodedSums } from './decode';

const MAX_NAMED_PAIRS = 10;

interface NotedResult extends Pick<DecodedSums, 'withheld' | 'details'> {
  readonly pooled?: {
    readonly pairs?: Readonly<Record<string, { readonly measure_rounds?: Readonly<Record<string, number>> }>>;
  };
}

const namePairs = (keys: readonly string[]): string =>
  keys.slice(0, MAX_NAMED_PAIRS).join(', ') +
  (keys.length > MAX_NAMED_PAIRS ? ` and ${keys.length - MAX_NAMED_PAIRS} more` : '');

/** Returns a phrase such as "the quality of a:chat; the cost of a:chat, b:chat", which is empty if no measure has any pair. */
const nameMeasures = (listKeys: (measure: (typeof PRESENCE_MEASURES)[number]) => readonly string[]): string =>
  PRESENCE_MEASURES.map((measure) => [measure.policyName, listKeys(measure)] as const)
    .flatMap(([name, keys]) => (keys.length > 0 ? `the ${name} of ${namePairs(keys)}` : []))
    .join('; ');

/** Returns a sentence for the measures that stayed encrypted in all or some rounds, and one for each clipped mean. */
export function listMeasureNotes({ withheld, details, pooled }: NotedResult): string[] {
  const encrypted = withheld.filter(({ reason }) => reason === 'few_suppliers');
  const closed = nameMeasures(({ quantities }) =>
    encrypted.flatMap(({ key, measure }) => (quantities.some(({ name }) => name === measure) ? key : [])),
  );
  // A carried quality is shown with its dates instead.
  const isDated = (key: string, name: string): boolean =>
    name === 'quality' && details[key]?.spans?.scores?.is_carried === true;
  const partial = nameMeasures(({ name }) =>
    Object.entries(pooled?.pairs ?? {}).flatMap(([key, pair]) =>
      pair.measure_rounds?.[name] && !isDated(key, name) ? key : [],
    ),
  );
  const clipped = BOUNDED_MEASURES.flatMap(({ policyName, mean }) => {
    const pairs = Object.entries(details).flatMap(([key, pair]) =>
      pair.clipped?.[mean] ? { key, ...pair.clipped[mean] } : [],
    );
    if (pairs.length === 0) return [];
    const percent = Math.ceil(100 * pairs.reduce((max, { share }) => Math.max(max, share), 0));
    return (
      `The ${policyName} of ${namePairs(pairs.map(({ key }) => key))} is only a lower bound, because the routers ` +
      `clipped ${pairs.length > 1 ? 'up to' : 'about'} ${percent}% of its values. Raise ${pairs[0].raise}.`
    );
  });
  return [
    ...(closed ? [`Not decrypted, because fewer than two routers supplied enough values: ${closed}.`] : []),
    ...(partial ? [`Only some rounds decrypted ${partial}.`] : []),
    ...clipped,
  ];
}
