/** Streams the rows of the CSV and JSON files that users save. Only the command and the tools import this library. */
export { type CsvHeader, type HeaderCandidate, normaliseName } from './csv-header';
export { type CsvOptions } from './csv-rows';
export { readJsonRows } from './json-rows';
export { JsonSplitter } from './json-splitter';
export { EmptyFileError, readRowBatches, readRows } from './read-rows';
export { type FileRow, type LogRules, MAX_ROW_BYTES, parseChunks } from './row';
export { streamText } from './text-stream';
