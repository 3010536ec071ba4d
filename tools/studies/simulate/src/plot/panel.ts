import { type Axis } from './axis';
import { drawing, element, label, polyline } from './svg';

export interface Series {
  readonly colour: string;
  readonly dashed?: boolean;
  /** A null y value leaves a gap in the line. */
  readonly points: readonly (readonly [x: number, y: number | null])[];
  /** Half-length of the error bar at each point. No bar is drawn for 0 or a missing value. */
  readonly bars?: readonly number[];
}

export interface Panel {
  readonly title: string;
  readonly x: Axis;
  readonly xLabel: string;
  readonly y: Axis;
  readonly tick: (value: number) => string;
  readonly series: readonly Series[];
  /** Shown below the title. */
  readonly note?: string;
}

export interface Box {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

/** Draws one panel. `box` is the plot area, which needs margins of 45 pixels on the left, 35 above and 30 below. */
export function drawPanel(panel: Panel, { left, top, width, height }: Box): string {
  const x = (value: number): number => left + width * panel.x.place(value);
  const y = (value: number): number => top + height * (1 - panel.y.place(value));
  const grid = [
    ...panel.y.ticks.flatMap((tick) => [
      element('line', { x1: left, x2: left + width, y1: y(tick), y2: y(tick), stroke: '#ddd' }),
      label(left - 6, y(tick) + 4, panel.tick(tick), { 'text-anchor': 'end' }),
    ]),
    ...panel.x.ticks.flatMap((tick) => [
      element('line', { x1: x(tick), x2: x(tick), y1: top, y2: top + height, stroke: '#eee' }),
      label(x(tick), top + height + 15, String(tick), { 'text-anchor': 'middle' }),
    ]),
    element('rect', { x: left, y: top, width, height, fill: 'none', stroke: '#999' }),
    label(left + width / 2, top + height + 29, panel.xLabel, { 'text-anchor': 'middle', fill: '#666' }),
  ];
  const lines = panel.series.flatMap(({ colour, dashed, points, bars }) => {
    const placed = points.map(([px, py]) => (py === null ? undefined : { x: x(px), y: y(py) }));
    return [
      ...runs(placed)
        .filter((run) => run.length > 1)
        .map((run) =>
          polyline(run, { stroke: colour, 'stroke-width': 1.8, 'stroke-dasharray': dashed ? '5 4' : undefined }),
        ),
      ...points.flatMap(([px, py], i) => {
        const half = bars?.[i] ?? 0;
        if (py === null || !(half > 0)) return [];
        return [element('line', { x1: x(px), x2: x(px), y1: y(py - half), y2: y(py + half), stroke: colour })];
      }),
      ...placed.flatMap((point) =>
        point
          ? [element('circle', { cx: point.x, cy: point.y, r: 2.6, fill: dashed ? '#fff' : colour, stroke: colour })]
          : [],
      ),
    ];
  });
  const title = label(left, top - (panel.note === undefined ? 8 : 21), panel.title, { 'font-weight': 'bold' });
  const note = panel.note === undefined ? [] : [label(left, top - 7, panel.note, { fill: '#666', 'font-size': 10 })];
  return element('g', {}, [title, ...note, ...grid, ...lines]);
}

/** Splits a list into runs of consecutive defined values. */
function runs<T>(values: readonly (T | undefined)[]): T[][] {
  const found: T[][] = [[]];
  for (const value of values) {
    if (value === undefined) found.push([]);
    else found[found.length - 1].push(value);
  }
  return found;
}

/** A row of panels with an optional title. */
export interface Row {
  readonly title?: string;
  readonly panels: readonly Panel[];
}

export interface Sheet {
  readonly title: string;
  readonly note?: string;
  /** Each row has three panels. */
  readonly rows: readonly Row[];
  readonly legend: readonly { readonly text: string; readonly colour: string; readonly dashed?: boolean }[];
  /** Number of legend entries per line. */
  readonly perLine: number;
}

const [WIDTH, HEIGHT, LEFT] = [235, 170, 55];
const STEP = WIDTH + 75;

export function drawSheet({ title, note, rows, legend, perLine }: Sheet): string {
  const titles = rows.some((row) => row.title !== undefined) ? 20 : 0;
  const [first, step] = [75 + titles, HEIGHT + 75 + titles];
  const bottom = first + step * rows.length - 20 - titles;
  const total = LEFT + 3 * STEP;
  const full = bottom + 20 * Math.ceil(legend.length / perLine) + 5;
  return drawing(total, full, [
    element('rect', { width: total, height: full, fill: '#fff' }),
    label(LEFT, 25, title, { 'font-size': 15, 'font-weight': 'bold' }),
    ...(note === undefined ? [] : [label(total - 20, 25, note, { 'text-anchor': 'end', fill: '#666' })]),
    ...rows.flatMap((row, i) => {
      const top = first + step * i;
      const heading = { 'font-size': 12, 'font-weight': 'bold' };
      return [
        ...(row.title === undefined ? [] : [label(LEFT, top - 42, row.title, heading)]),
        ...row.panels.map((panel, j) => drawPanel(panel, { left: LEFT + STEP * j, top, width: WIDTH, height: HEIGHT })),
      ];
    }),
    ...legend.map(({ text, colour, dashed }, i) => {
      const [x, y] = [LEFT + (960 / perLine) * (i % perLine), bottom + 20 * Math.floor(i / perLine)];
      const stroke = { stroke: colour, 'stroke-width': 2.5, 'stroke-dasharray': dashed ? '5 4' : undefined };
      return element('g', {}, [
        element('line', { x1: x, x2: x + 22, y1: y, y2: y, ...stroke }),
        label(x + 28, y + 4, text),
      ]);
    }),
  ]);
}
