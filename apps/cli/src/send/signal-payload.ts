/** Sends a router's saved signals unchanged, in the order of their timestamps. */
import { createReadStream, statSync } from 'node:fs';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { streamText } from '@secagg/row-files';
import { SecaggError } from '@secagg/schema';
import { CommandError } from '../base/output';
import { isRereadable, readSample, type SampledSignal, STANDARD_INPUT } from '../source-check/signals/read-sample';
import { type Delivery, type Payload } from './delivery';
import { type ExportClient } from './export-client';

const HEAD_LENGTH = 65_536;
/** These errors concern a single signal. */
const SIGNAL_ERRORS: readonly SecaggError['code'][] = ['invalid', 'malformed', 'policy', 'too_large', 'duplicate'];

/** Examines the start of a file. A pipe must contain signals, because a log is read more than once. */
export async function containsSignals(path: string): Promise<boolean> {
  if (path !== STANDARD_INPUT && statSync(path, { throwIfNoEntry: false })?.isDirectory() !== false) return false;
  if (!isRereadable(path)) return true;
  const stream = createReadStream(path);
  let head = '';
  try {
    for await (const chunk of streamText(stream)) if ((head += chunk).length >= HEAD_LENGTH) break;
  } catch (error) {
    // The file's reader explains the problem.
    if (!(error instanceof InvalidValueError) && (error as NodeJS.ErrnoException).path !== path) throw error;
  } finally {
    stream.destroy();
  }
  // Inside a JSON string or a CSV cell, such as a prompt, the closing quote would be escaped.
  return /"reward_signals"\s*:/.test(head);
}

/** @throws CommandError if a file is unreadable, or if there is no valid signal */
export async function readSignals(paths: readonly string[], earliestMs: number | undefined): Promise<Payload> {
  try {
    return new SignalPayload(await readSample(paths), earliestMs);
  } catch (error) {
    if (!(error instanceof CommandError) || paths.every(isRereadable)) throw error;
    throw new CommandError(`${error.message}; a pipe can contain only signals, so save a log of calls to a file`);
  }
}

class SignalPayload implements Payload {
  readonly unit = 'signal';

  /** @param earliestMs the time of the oldest signal that the node accepts, if it has such a limit */
  constructor(
    private readonly signals: readonly SampledSignal[],
    private readonly earliestMs: number | undefined,
  ) {}

  get total(): number {
    return this.signals.length;
  }

  async send(client: ExportClient, delivery: Delivery): Promise<void> {
    for (const { position, body, atMs, requests, problem } of this.signals) {
      // An invalid value can be any part of a log, so it must stay in its file.
      if (problem !== undefined) delivery.reject(problem.split(':')[0], `${position}: ${problem}`);
      else if (atMs < (this.earliestMs ?? -Infinity)) delivery.skip('too_old');
      else
        try {
          const { accepted, warnings } = await client.putSignal(body);
          delivery.warnings = warnings.map(({ detail, action }) => `${detail}; ${action}`);
          if (accepted > 0 || requests === 0) delivery.accepted += 1;
          else delivery.skip('duplicate');
        } catch (error) {
          if (!(error instanceof SecaggError) || !SIGNAL_ERRORS.includes(error.code)) throw error;
          const { reason, path } = error.details;
          if (reason === 'retry') delivery.skip('duplicate');
          else delivery.reject(`${error.code} ${String(path)}`, `${position}: ${error.message}`);
        }
    }
  }
}
