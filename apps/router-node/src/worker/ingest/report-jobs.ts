/** The store's service for reports: observations, LiteLLM's logs, spans and scores. */
import { isEmpty } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { isSignedTask } from '../../store/observations/claims/periods';
import { type BatchOutcome, type IngestProgress, type IngestState, type IngestStep, type RawBatch } from '../messages';
import { type StoreParts } from '../store-parts';
import { AtomicBatches } from './atomic-batch';
import { CallTags } from './call-tags';
import { type ExportBatch, ExportBatches, type ExportOutcome } from './export-batch';
import { createIngestStore } from './ingest-store';
import { OpenBatches } from './open-batch';

export class ReportJobs {
  private readonly atomicBatches: AtomicBatches;
  private readonly exportBatches: ExportBatches;
  private readonly openBatches: OpenBatches;

  constructor(private readonly parts: StoreParts) {
    const { options, tables, aliases, writer, waitingNames } = parts;
    const batchAliases = isEmpty(options.aliases) ? undefined : aliases;
    const isUnlisted = (row: ReportedRow): boolean => waitingNames.isUnlistedReport(row);
    this.atomicBatches = new AtomicBatches(tables, writer, () => tables.periods.stamp(), batchAliases, isUnlisted);
    this.exportBatches = new ExportBatches(tables, writer, batchAliases, isUnlisted);
    const names = createNames(
      aliases,
      options.config,
      (key) => isSignedTask(tables.periods.terms ?? tables.buckets.signed, key) ?? waitingNames.isInCatalogue(key),
    );
    const settings = { ...options.config, hasOwnTag: new CallTags(options.identity.secretKey).isTagged };
    this.openBatches = new OpenBatches(settings, names, { ...createIngestStore(parts), isUnlisted }, tables.features);
  }

  /** Takes ownership of the batch's body and resolves when the batch is on disk. Throws like `AtomicBatches.accept`. */
  async accept(batch: RawBatch): Promise<BatchOutcome & IngestState> {
    return addIngestState(this.parts, await this.atomicBatches.accept(batch));
  }

  /** Like {@link accept}, for the calls of an exported log. Throws like `ExportBatches.accept`. */
  async acceptExport(batch: ExportBatch): Promise<ExportOutcome & IngestState> {
    return addIngestState(this.parts, await this.exportBatches.accept(batch));
  }

  /** Processes the next part of a streamed body. A storage error becomes the result's `problem`. */
  async ingest(step: IngestStep): Promise<IngestProgress> {
    const progress = await this.openBatches.step(step);
    return { ...progress, ...describeIngestState(this.parts) };
  }

  /** Stops reading a streamed body whose sender no longer waits, even during a step. Ignores an unknown id. */
  async abandonIngest(id: number): Promise<void> {
    this.openBatches.abandon(id);
  }
}

const addIngestState = <Outcome>(parts: StoreParts, outcome: Outcome): Outcome & IngestState => ({
  ...outcome,
  failures: parts.tables.features.failures.splice(0),
  ...describeIngestState(parts),
});

const describeIngestState = ({ writer }: StoreParts): IngestState => ({ stale: writer.rows.counts.stale });
