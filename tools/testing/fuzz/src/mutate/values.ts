/** Mutations of decoded values, which model a peer that sends well-formed but invalid messages. */
import { type UnsafeDraw } from '@secagg/test-support/random';

export type Tree = null | boolean | number | string | Uint8Array | Tree[] | { [key: string]: Tree };

/** Small values, field limits, and both sides of every width boundary used in encoding or arithmetic. */
const INTEGERS = [
  ...[0, 1, -1, 2, 7, 23, 24, 29, 30, 32, 1023, 1024, 999_999, 1_000_000],
  ...[5, 8, 16, 31, 32, 48, 53].flatMap((bits) => [2 ** bits - 1, 2 ** bits]).filter(Number.isSafeInteger),
  ...[2 ** 30, 2 ** 47, -Number.MAX_SAFE_INTEGER],
];
const TEXTS = [
  '',
  '__proto__',
  'constructor',
  'toString',
  'length',
  '\u0000',
  'é',
  '\u{1f600}',
  '../..',
  'a:b',
  ':',
  'router-0',
  'ready',
  'abort',
  'x'.repeat(300),
];

const isMap = (value: Tree): value is { [key: string]: Tree } =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

const MAX_PLACES = 4000;

/** A position in a tree. */
interface Place {
  readonly holder: Tree[] | { [key: string]: Tree };
  readonly key: string;
  readonly value: Tree;
}

/** Lists the values inside a map or array, breadth first. */
export function listPlaces(root: Tree): Place[] {
  const places: Place[] = [];
  const expand = (holder: Tree): void => {
    if (!Array.isArray(holder) && !isMap(holder)) return;
    for (const [key, value] of Object.entries(holder)) places.push({ holder, key, value });
  };
  expand(root);
  for (let i = 0; i < places.length && places.length < MAX_PLACES; i++) expand(places[i].value);
  return places;
}

/** Defines an own property, even for `__proto__`, which plain assignment would treat as the prototype. */
export function put({ holder, key }: Omit<Place, 'value'>, value: Tree): void {
  Object.defineProperty(holder, key, { value, enumerable: true, configurable: true, writable: true });
}

const leaf = (draw: UnsafeDraw): Tree =>
  draw.pick<() => Tree>([
    () => draw.pick(INTEGERS),
    () => draw.pick(TEXTS),
    () => draw.bytes(draw.pick([0, 1, 31, 32, 33, 64, 300])),
    () => null,
    () => draw.chance(0.5),
    () => [],
    () => ({}),
  ])();

function generateNested(draw: UnsafeDraw): Tree {
  let value = leaf(draw);
  for (let depth = draw.pick([3, 30, 31, 32, 33, 200]); depth > 0; depth--)
    value = draw.chance(0.5) ? [value] : { k: value };
  return value;
}

/** Returns a different value of the same type, which is more likely to pass the first validation steps. */
function generateSimilar(value: Tree, draw: UnsafeDraw): Tree {
  if (typeof value === 'number')
    return draw.chance(0.4) ? value + draw.pick([-1, 1, 2, -value * 2]) : draw.pick(INTEGERS);
  if (typeof value === 'string')
    return draw.chance(0.5) ? draw.pick(TEXTS) : value.slice(0, -1) + draw.pick(['', 'a', '0', 'f', '~']);
  if (typeof value === 'boolean') return !value;
  if (value instanceof Uint8Array) {
    const copy = value.slice();
    if (copy.length > 0 && draw.chance(0.7)) copy[draw.below(copy.length)] ^= 1 << draw.below(8);
    else if (draw.chance(0.5))
      return draw.pick([
        copy.subarray(1),
        Uint8Array.from([...copy.subarray(0, 4096), 0]),
        new Uint8Array(copy.length),
        new Uint8Array(copy.length).fill(255),
        draw.bytes(Math.min(copy.length, 4096)),
      ]);
    return copy;
  }
  if (Array.isArray(value)) {
    if (value.length === 0) return [leaf(draw)];
    const at = draw.below(value.length);
    return draw.pick<() => Tree>([
      () => [...value, value[at]],
      () => [...value].reverse(),
      () => value.filter((_, i) => i !== at),
      () => [],
      () => {
        // Cap the size, because repeating an already repeated value could exhaust memory.
        const limit = Math.ceil(MAX_PLACES / listPlaces([value[at]]).length);
        return new Array<Tree>(Math.min(draw.pick([2, 33, 300, 1100]), limit)).fill(value[at]);
      },
      () => [value[at], ...value.filter((_, i) => i !== at)],
    ])();
  }
  return leaf(draw);
}

type Change = (place: Place, draw: UnsafeDraw, places: readonly Place[], others: readonly Tree[]) => void;

const changes: readonly Change[] = [
  // Weight this mutation heavily, because it reaches deep code most often.
  ...new Array<Change>(5).fill((place, draw) => put(place, generateSimilar(place.value, draw))),
  (place, draw) => put(place, leaf(draw)),
  (place, draw) => put(place, generateNested(draw)),
  function remove({ holder, key }) {
    if (Array.isArray(holder)) holder.splice(Number(key), 1);
    else delete holder[key];
  },
  function swap(place, draw, places) {
    const other = draw.pick(places);
    const copy = structuredClone(other.value);
    put(other, structuredClone(place.value));
    put(place, copy);
  },
  function addField(_place, draw, places) {
    const maps = places.map(({ value }) => value).filter(isMap);
    if (maps.length > 0)
      put({ holder: draw.pick(maps), key: draw.pick([...TEXTS, ...Object.keys(draw.pick(maps))]) }, leaf(draw));
  },
  function splice(place, draw, _places, others) {
    if (others.length > 0) put(place, structuredClone(draw.pick(listPlaces([...others])).value));
  },
];

/**
 * Returns a mutated copy of a value.
 * @param others other values to take fragments from
 */
export function mutateValue(value: Tree, draw: UnsafeDraw, others: readonly Tree[] = []): Tree {
  // The array gives the value itself a place.
  const root = [structuredClone(value)];
  for (let left = draw.chance(0.8) ? 1 : 2 + draw.below(3); left > 0 && root.length > 0; left--) {
    const places = listPlaces(root);
    draw.pick(changes)(draw.pick(places), draw, places, others);
  }
  return root[0] ?? null;
}
