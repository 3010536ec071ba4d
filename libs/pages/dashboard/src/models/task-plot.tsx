/** Plots the cost of a task's models against their quality or success rate. */
import { RANGE_NOTE } from '@secagg/schema/internal/layout/displayed-values';
import { type JSX } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Select } from '../parts/select';
import { type Axis, createLinearAxis, createLogAxis } from './plot-axes';
import { type Box, findNearest, placeLabels, type Position } from './plot-labels';
import { type TaskPlot } from './plot-points';
import { COLUMNS } from './rows';

const MARGINS = { top: 22, right: 8, bottom: 42, left: 40 };
const FONT_SIZE = 12;
/** If a name would be further from its point, all points get numbers instead. */
const MAX_NAME_DISTANCE = 50;

interface Layout {
  readonly height: number;
  readonly area: Box;
  readonly x: Axis;
  readonly y: Axis;
  readonly positions: readonly Position[];
  readonly labels: readonly (Box | undefined)[];
  readonly isNumbered: boolean;
}

function computeLayout({ points, outcome }: TaskPlot, width: number, fontFamily: string): Layout {
  const height = Math.min(520, 250 + 8 * points.length);
  const area = {
    x: MARGINS.left,
    y: MARGINS.top,
    width: width - MARGINS.left - MARGINS.right,
    height: height - MARGINS.top - MARGINS.bottom,
  };
  const x = createLogAxis(
    points.map((point) => point.cost),
    [area.x, area.x + area.width],
  );
  const y = createLinearAxis(
    points.map((point) => point.outcome),
    COLUMNS[outcome].max ?? 1,
    [area.y + area.height, area.y],
  );
  const positions = points.map((point) => ({ x: x.locate(point.cost.value), y: y.locate(point.outcome.value) }));
  const canvas = document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D;
  canvas.font = `${FONT_SIZE}px ${fontFamily}`;
  const place = (texts: readonly string[], maxDistance: number): Layout['labels'] =>
    placeLabels(
      positions,
      texts.map((text) => canvas.measureText(text).width),
      area,
      maxDistance,
    );
  const names = place(
    points.map(({ model }) => model),
    MAX_NAME_DISTANCE,
  );
  const isNumbered = names.includes(undefined);
  const labels = isNumbered
    ? place(
        points.map((_, i) => String(i + 1)),
        height,
      )
    : names;
  return { height, area, x, y, positions, labels, isNumbered };
}

/** @param plots at least one plot, with the busiest task first */
export function TaskPlots({ plots, isGrouped }: { plots: readonly TaskPlot[]; isGrouped: boolean }): JSX.Element {
  const [chosen, setChosen] = useState<string>();
  const plot = plots.find(({ task }) => task === chosen) ?? plots[0];
  const container = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const element = container.current as HTMLElement;
    const observer = new ResizeObserver(() => setWidth(element.clientWidth));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  const layout = useMemo(
    () => (width > 0 ? computeLayout(plot, width, getComputedStyle(document.body).fontFamily) : undefined),
    [plot, width],
  );
  const title = `Cost and ${plot.outcome === 'quality_score' ? 'quality' : 'success'}`;
  const tasks = Object.fromEntries(plots.map(({ task }) => [task, task]));
  return (
    <figure class="task-plot" id="task-plot" ref={container}>
      <figcaption>
        <h3>{title}</h3>
        {isGrouped ? <Select name="Task of the plot" value={plot.task} options={tasks} onChange={setChosen} /> : null}
      </figcaption>
      {layout ? (
        <svg
          width={width}
          height={layout.height}
          font-size={FONT_SIZE}
          role="img"
          aria-label={`${title} of ${plot.points.length} models. The table has the same values.`}
        >
          <Axes layout={layout} title={COLUMNS[plot.outcome].title} />
          <Points layout={layout} plot={plot} />
        </svg>
      ) : null}
      {layout?.isNumbered ? (
        <ol class="plot-key" aria-label="The models of the plot, by cost">
          {plot.points.map(({ model }, i) => (
            <li key={model}>
              <b>{i + 1}</b> {model}
            </li>
          ))}
        </ol>
      ) : null}
      <p class="note">
        The bars are the table's 95% intervals. The cost is the price of a token, so a model that writes more can cost
        more per request.
        {plot.points.some(({ isRange }) => isRange) ? ` A bar without a point is a range. ${RANGE_NOTE}` : ''}
        {plot.points.some(({ isPartial }) => isPartial)
          ? ' A hollow point lacks some rounds of the period, or has other dates.'
          : ''}{' '}
        {plot.omissions.join(' ')}
      </p>
    </figure>
  );
}

const formatTick = (value: number): string => value.toLocaleString('en', { maximumFractionDigits: 8 });

function Axes({ layout: { area, x, y, height }, title }: { layout: Layout; title: string }): JSX.Element {
  const [right, bottom] = [area.x + area.width, area.y + area.height];
  return (
    <g class="axes">
      {x.ticks.map((tick) => (
        <g key={tick}>
          <path d={`M${x.locate(tick)} ${area.y}V${bottom}`} />
          <text x={x.locate(tick)} y={bottom + 16} text-anchor="middle">
            {formatTick(tick)}
          </text>
        </g>
      ))}
      {y.ticks.map((tick) => (
        <g key={tick}>
          <path d={`M${area.x} ${y.locate(tick)}H${right}`} />
          <text x={area.x - 6} y={y.locate(tick) + 4} text-anchor="end">
            {formatTick(tick)}
          </text>
        </g>
      ))}
      <path d={`M${area.x} ${area.y}V${bottom}H${right}`} />
      <text x={0} y={FONT_SIZE}>
        {title}
      </text>
      <text x={area.x + area.width / 2} y={height - 6} text-anchor="middle">
        {COLUMNS.cost_efficiency.title} (logarithmic)
      </text>
    </g>
  );
}

/** Draws all intervals first, so that none crosses out a point or a label. */
function Points({ layout, plot: { points } }: { layout: Layout; plot: TaskPlot }): JSX.Element {
  const { x, y, positions, labels, isNumbered } = layout;
  return (
    <>
      {points.map(({ model, cost, outcome }, i) => (
        <path
          key={model}
          class="intervals"
          d={`M${x.locate(cost.low)} ${positions[i].y}H${x.locate(cost.high)}M${positions[i].x} ${y.locate(outcome.low)}V${y.locate(outcome.high)}`}
        />
      ))}
      {points.map(({ model, isRange, isPartial, description }, i) => {
        const [position, box] = [positions[i], labels[i]];
        const end = box ? findNearest(box, position) : position;
        return (
          <g key={model} class={isPartial ? 'point partial' : 'point'}>
            <title>{description}</title>
            <path d={`M${position.x} ${position.y}L${end.x} ${end.y}`} />
            {isRange ? null : <circle cx={position.x} cy={position.y} r={4} />}
            {box ? (
              <text x={box.x} y={box.y + FONT_SIZE - 1}>
                {isNumbered ? i + 1 : model}
              </text>
            ) : null}
          </g>
        );
      })}
    </>
  );
}
