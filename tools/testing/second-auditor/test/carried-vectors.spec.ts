/** Recomputes vectors/carried.json from docs/design/protocol.md, "Carried totals", without the product's code. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkCarried, deriveCarryingNorm } from '../carried.mjs';
import { parse } from '../messages.mjs';
import { deriveFields } from '../signed-layout.mjs';

interface Field {
  readonly name: string;
  readonly scale: number;
  readonly max_scores?: number;
}
type Span = Record<'key' | 'requests' | 'scores', number>;
interface Announcement {
  readonly carried: { rounds: { start_ms: number; without?: string[] }[]; keys: Span[] };
  readonly layout: {
    keys: string[];
    fields: Field[];
    max_requests_per_pair: number;
    pair_minimum: { requests: number; measures: Record<string, number> };
  };
}
interface Case {
  readonly policy_layout: object;
  readonly request_norm: number;
  readonly announcement: string;
  readonly span_starts: object;
  readonly router: string;
  readonly periods: { totals: number[]; is_rounded: boolean }[];
  readonly vector: number[];
}

const { cases } = JSON.parse(readFileSync(join(__dirname, '../../../../vectors/carried.json'), 'utf8')) as {
  cases: Case[];
};
const add = (values: number[]): number => values.reduce((total, value) => total + value, 0);

function buildKey({ carried, layout }: Announcement, { periods, router }: Case, span: Span): number[] {
  const { fields, pair_minimum: minimum } = layout;
  const listPeriods = (length: number) =>
    periods.filter((_, i) => !carried.rounds.at(i)?.without?.includes(router) && i >= carried.rounds.length - length);
  const total = (f: number, length: number): number =>
    add(listPeriods(length).map(({ totals }) => totals[span.key * fields.length + f]));
  const n = total(0, span.requests) / fields[0].scale;
  const requests = Math.min(n, layout.max_requests_per_pair);
  const count = fields.findIndex(({ name }) => name === 'quality_samples');
  const k = span.scores && total(count, span.scores) / fields[count].scale;
  const scores = span.scores && Math.min(k, requests, fields[count].max_scores ?? Infinity);
  const isRounded = listPeriods(Math.max(span.requests, span.scores)).some((period) => period.is_rounded);
  const scaled = fields.map(({ name }, f) => {
    if (isRounded && name !== 'samples' && name !== 'successes') return 0;
    if (name.startsWith('quality')) return k > 0 ? (total(f, span.scores) * scores) / k : total(f, span.scores);
    return n > 0 ? (total(f, span.requests) * requests) / n : 0;
  });
  const derive = ({ name, scale }: Field, f: number): number => {
    if (name === 'presence') return Math.min(scaled[0], minimum.requests * scale);
    if (!name.endsWith('_presence')) return scaled[f];
    const measure = name.replace('_presence', '');
    const counts = [...fields.keys()].filter((i) => [`${measure}_samples`, `${measure}_knot`].includes(fields[i].name));
    const c = fields[counts[0]].scale;
    return Math.floor((Math.min(add(counts.map((i) => scaled[i])), minimum.measures[measure] * c) * scale) / c);
  };
  return fields.map((field, f) => Math.round(derive(field, f)) + 0);
}

describe.each([...cases.keys()])('case %i', (index) => {
  const given = cases[index];
  const config = parse('announcement', Buffer.from(given.announcement, 'hex'), 'announcement') as Announcement;
  const { layout, carried } = config;

  it('has the fields and the norm of its policy', () => {
    expect(deriveFields(given.policy_layout, false)).toEqual(layout.fields);
    expect(Number(deriveCarryingNorm(layout.fields))).toBe(given.request_norm);
  });

  it('has a valid announcement with these spans', () => {
    checkCarried(config);
    const findStart = (length: number) => (length > 0 ? carried.rounds.at(-length)?.start_ms : undefined);
    const starts = carried.keys.map(({ key, requests, scores }) => [
      layout.keys[key],
      { requests: findStart(requests), scores: findStart(scores) },
    ]);
    expect(Object.fromEntries(starts)).toEqual(given.span_starts);
  });

  it("has the router's vector", () => {
    const { length } = layout.fields;
    const vector = layout.keys.flatMap((_, k) => {
      const span = carried.keys.find(({ key }) => key === k);
      return span ? buildKey(config, given, span) : given.periods.at(-1)?.totals.slice(k * length, (k + 1) * length);
    });
    expect(vector).toEqual(given.vector);
  });
});
