/** The store's service for the vectors of vector rounds. */
import { type LocalVector, type StoredVectorStatus } from '../../store/observations/signals/local-vector';
import { type StoreParts } from '../store-parts';
import { formatVectorJson, parseVectorBody, type VectorBody, type VectorFields } from './vector-bodies';

export class VectorJobs {
  constructor(private readonly parts: StoreParts) {}

  /** Takes ownership of the body. Throws like {@link parseVectorBody}. */
  parseVectorBody(body: VectorBody): Promise<Float64Array> {
    return this.parts.jobs.once('routine', () => parseVectorBody(body));
  }

  formatVectorJson(fields: VectorFields): Promise<Uint8Array> {
    return this.parts.jobs.once('routine', () => formatVectorJson(fields));
  }

  /** Stores a validated vector for the next vector round. */
  putVector(vector: LocalVector): Promise<StoredVectorStatus> {
    const { jobs, writer, tables, now } = this.parts;
    return jobs.once('routine', () => writer.failures.track(() => tables.localVector.put(vector, now())));
  }
}
