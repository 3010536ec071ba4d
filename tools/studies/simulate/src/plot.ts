/** Draws the studies' plots as SVG, with Apache ECharts. */
import { createRequire } from 'node:module';
import type * as ECharts from 'echarts';

export interface Series {
  readonly colour: string;
  /** Lines with a name appear in the legend. */
  readonly name?: string;
  readonly dashed?: boolean;
  /** A null value leaves a gap in the line. */
  readonly values: readonly (number | null)[];
}

export interface Panel {
  readonly title: string;
  readonly note: string;
  readonly scale: keyof typeof Y_AXES;
  readonly series: readonly Series[];
}

const Y_AXES = {
  linear: { type: 'value' },
  log: { type: 'log', axisLabel: { formatter: (y: number) => (y < 1e-3 ? y.toExponential(0) : String(y)) } },
  share: { type: 'value', max: 1, axisLabel: { formatter: (y: number) => `${Math.round(100 * y)}%` } },
} as const;

const COLUMNS = 3;
const CELL = { width: 320, height: 270 };
const TITLE_HEIGHT = 40;
const LEGEND_HEIGHT = 55;

export function renderSvg(width: number, height: number, option: ECharts.EChartsOption): string {
  // Load the library only now, because it would distort the time and memory that the studies report.
  const echarts = createRequire(import.meta.url)('echarts') as typeof ECharts;
  const chart = echarts.init(null, null, { renderer: 'svg', ssr: true, width, height });
  chart.setOption({ animation: false, backgroundColor: '#fff', ...option });
  const svg = chart.renderToSVGString();
  chart.dispose();
  return `${svg}\n`;
}

/** Draws line charts in rows of three, with epsilon on the x axis. */
export function drawPanels(title: string, epsilons: readonly number[], panels: readonly Panel[]): string {
  const locate = (i: number, down: number) => ({
    left: (i % COLUMNS) * CELL.width + 55,
    top: Math.floor(i / COLUMNS) * CELL.height + TITLE_HEIGHT + down,
  });
  const height = TITLE_HEIGHT + Math.ceil(panels.length / COLUMNS) * CELL.height + LEGEND_HEIGHT;
  return renderSvg(COLUMNS * CELL.width, height, {
    title: [
      { text: title, top: 5, textStyle: { fontSize: 15 } },
      ...panels.map(({ title: text, note: subtext }, i) => ({
        text,
        subtext,
        ...locate(i, 0),
        padding: 0,
        itemGap: 4,
        textStyle: { fontSize: 12 },
        subtextStyle: { fontSize: 10 },
      })),
    ],
    legend: { bottom: 5, itemGap: 14 },
    grid: panels.map((_, i) => ({ ...locate(i, 40), width: CELL.width - 70, height: CELL.height - 95 })),
    xAxis: panels.map((_, gridIndex) => ({
      gridIndex,
      data: epsilons.map(String),
      boundaryGap: false,
      name: 'epsilon',
      nameLocation: 'middle',
      nameGap: 24,
    })),
    yAxis: panels.map(({ scale }, gridIndex) => ({ gridIndex, ...Y_AXES[scale] })),
    series: panels.flatMap(({ series, scale }, i) =>
      series.map(({ name, colour, dashed, values }) => ({
        type: 'line',
        name,
        color: colour,
        xAxisIndex: i,
        yAxisIndex: i,
        lineStyle: { type: dashed ? 'dashed' : 'solid' },
        data: values.map((value) => (scale === 'log' && value === 0 ? null : value)),
      })),
    ),
  });
}
