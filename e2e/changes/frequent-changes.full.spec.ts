import { FREQUENT_SERIES } from './change-table';
import { testSeries } from './run-series';

jest.setTimeout(300_000);

FREQUENT_SERIES.forEach(testSeries);
