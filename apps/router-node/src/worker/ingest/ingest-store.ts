/** Connects the reader of streamed bodies to the node's tables and diagnostics. */
import { type StoreParts } from '../store-parts';
import { type IngestStore } from './open-batch';

export function createIngestStore({ tables, writer, now }: Pick<StoreParts, 'tables' | 'writer' | 'now'>): IngestStore {
  const { tracers, unknownNames, hooks } = writer.rows.diagnostics;
  return {
    acceptRows: (rows) => writer.acceptRows(rows),
    withdraw: (attempts) => writer.withdraw(attempts),
    skipParents: (children) => writer.skipParents(children),
    findKnownName(names) {
      const known = tables.requests.known(names);
      return names.find((name) => known.first([name]) !== undefined);
    },
    readReport(report) {
      tables.pairDraws.read(report);
      if (report.source === 'litellm') hooks.add(report.value, now());
    },
    countSkippedNames: (row) => unknownNames.add(row),
    countUnansweredCall: (tracer) => tracers.addUnansweredCall(tracer, now()),
    countSkippedSpans: (reason, spans) => tracers.addSkippedSpans(reason, spans, now()),
    countFailureWithoutModel: (tracer, substitutes) => tracers.addFailureWithoutModel(tracer, now(), substitutes),
  };
}
