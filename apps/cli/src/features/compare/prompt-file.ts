/** Reads LiteLLM's payloads, OpenAI's batch and fine-tuning files, and CSV. The content decides the format. */
import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { readBill, toFields } from '@secagg/comparison/logged-call';
import { type SkipReason } from '@secagg/comparison/skip-reasons';
import { addToMix, createMix, type TrafficMix } from '@secagg/comparison/traffic-mix';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type FileRow, readRows } from '@secagg/row-files';
import { CommandError } from '../../base/output';
import { type Columns, splitNames } from './prompt-columns';
import { selectPromptHeader } from './prompt-header';
import { readRow } from './prompt-row';
import { type Prompt, PromptSample } from './prompt-sample';
import { checkFilePath } from '../../base/files';

const MAX_FILE_BYTES = 256 * 1024 * 1024;

function checkFileSize(bytes: number): void {
  if (bytes > MAX_FILE_BYTES) throw new InvalidValueError('is larger than 256 MiB; a few thousand prompts are enough');
}

export interface PromptFile {
  /** Sorted by id, so that any prefix is a random sample even if the file is sorted by topic. */
  readonly prompts: readonly Prompt[];
  /** The usable rows of a large file that are not among `prompts`. */
  readonly unsampled: number;
  readonly skipped: Partial<Record<SkipReason, number>>;
  readonly columns: Columns;
  /** The baseline's bill, if the file is a gateway's log. */
  readonly mix: TrafficMix;
}

export const hashJson = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex');

/**
 * @param named the values of `--column`
 * @throws CommandError with the location of the first row that cannot be read
 */
export async function readPromptFile(path: string, named?: readonly string[], baseline?: string): Promise<PromptFile> {
  try {
    checkFileSize(statSync(path).size);
    const stream = createReadStream(checkFilePath(path));
    return await parsePrompts(stream, named, baseline).finally(() => stream.destroy());
  } catch (error) {
    throw error instanceof InvalidValueError ? new CommandError(`${path} ${error.message}`) : error;
  }
}

/** @throws InvalidValueError with a message that follows the name of the file */
export async function parsePrompts(
  bytes: AsyncIterable<Buffer>,
  named: readonly string[] = [],
  baseline?: string,
): Promise<PromptFile> {
  const retained = new PromptSample();
  const columns: Columns = { used: [], ignored: [], ignored_text: [] };
  const skipped: PromptFile['skipped'] = {};
  const mix = createMix();
  const skip = (reason: SkipReason): void => {
    skipped[reason] = (skipped[reason] ?? 0) + 1;
  };
  const addRow = (row: FileRow): void => {
    const sample = readRow(row, named, columns);
    const bill = readBill(toFields(row.value));
    if (bill.model === baseline) addToMix(mix, bill, typeof sample === 'string');
    if (typeof sample === 'string') return skip(sample);
    const id = hashJson(sample.request);
    // Repeating a prompt would count the same evidence twice.
    if (retained.has(id)) skip('duplicate');
    else retained.add({ ...sample, id });
  };

  const rows = readRows(bytes, {
    checkSize: checkFileSize,
    selectHeader: (candidates) => selectPromptHeader(candidates, named),
    isFreeText: true,
  });
  for await (const row of rows) addRow(row);

  const names = splitNames(named, (name) => columns.used.includes(name));
  const missing = names.filter((name) => !columns.used.includes(name));
  if (names.length > 1 && missing.length > 0)
    throw new InvalidValueError(`has no column named ${missing.join(' or ')}; check --column`);
  return { ...retained.finish(), skipped, columns, mix };
}

export const describeSampling = ({ prompts, unsampled }: PromptFile): string[] =>
  unsampled > 0
    ? [`To limit memory, the tests use a random ${prompts.length} of the ${prompts.length + unsampled} usable rows.`]
    : [];
