import { FREQUENT_SERIES, SERIES, type SeriesName } from './change-table';
import { testSeries } from './run-series';

jest.setTimeout(300_000);

(Object.keys(SERIES) as SeriesName[]).filter((name) => !FREQUENT_SERIES.includes(name)).forEach(testSeries);
