/** Feeds inputs to targets and checks that every failure is a `SecaggError` with a problem code. */
import { count, type Counts, formatStack } from '@secagg/sandbox/report';
import { type Bytes, SecaggError } from '@secagg/schema';
import { UnsafeDraw } from '@secagg/test-support/random';
import { fingerprint } from './fingerprint';
import { type Target } from './targets/target';

export interface Finding {
  readonly target: string;
  /** The index of the input for its target. Together with the seed, it reproduces the input. */
  readonly index: number;
  /** The input, hex-encoded. */
  readonly input: string;
  readonly problem: string;
}

export class TargetReport {
  inputs = 0;
  accepted = 0;
  /** Rejection counts by problem code. */
  readonly refused: Counts = {};
  slowestMs = 0;
  slowestIndex = 0;
  /** Only for the routes of a service. */
  peakMemoryMb?: number;

  constructor(readonly target: string) {}

  /** @param code the problem code, if the input was rejected */
  add(index: number, ms: number, code: string | undefined): void {
    this.inputs++;
    if (code === undefined) this.accepted++;
    else count(this.refused, code);
    if (ms > this.slowestMs) [this.slowestMs, this.slowestIndex] = [ms, index];
  }
}

export interface Result {
  readonly report: TargetReport;
  readonly finding?: Finding | undefined;
}

export interface FuzzOptions {
  readonly seed: string;
  /** An input that takes longer is reported, because a peer could use it for denial of service. */
  readonly slowMs: number;
  /**
   * Called twice per input: with an empty array before the input is generated, and with the input before it runs. This
   * lets a watchdog identify the input that caused a hang.
   */
  readonly onInput?: (index: number, input: Bytes) => void;
}

const NONE = new Uint8Array();

/**
 * Fingerprinting costs more than running an input, so the state is checked only once per this many inputs. A change is
 * attributed to that whole range.
 */
const STATE_EVERY = 256;

/** Runs the inputs with indices in [`from`, `to`) against a target, stopping at the first finding. */
export function fuzzTarget(target: Target, from: number, to: number, { seed, slowMs, onInput }: FuzzOptions): Result {
  const report = new TargetReport(target.name);
  const stateNow = () => (target.state ? fingerprint(target.state()) : '');
  const before = stateNow();
  for (let index = from; index < to; index++) {
    onInput?.(index, NONE);
    const input = target.make(new UnsafeDraw(`${seed} ${target.name} ${index}`));
    onInput?.(index, input);
    const found = (problem: string) => ({
      report,
      finding: { target: target.name, index, input: Buffer.from(input).toString('hex'), problem },
    });
    const copy = input.slice();
    const started = performance.now();
    let code: string | undefined;
    try {
      target.run(input);
    } catch (error) {
      if (!(error instanceof SecaggError)) return found(formatStack(error));
      if (error.code === 'internal') return found(`internal: ${error.message}`);
      code = error.code;
    }
    const ms = performance.now() - started;
    report.add(index, ms, code);
    if (ms > slowMs) return found(`took ${Math.round(ms)} ms`);
    if (Buffer.compare(copy, input) !== 0) return found('the target modified its input');
    const isDue = report.inputs % STATE_EVERY === 0 || index === to - 1;
    if (isDue && stateNow() !== before)
      return found(`the state changed between inputs ${Math.max(from, index - STATE_EVERY + 1)} and ${index}`);
  }
  return { report };
}

/** Distributes `total` inputs over the targets in proportion to their weights. */
export function shares(targets: readonly Target[], total: number): number[] {
  const weights = targets.reduce((sum, { weight }) => sum + weight, 0);
  return targets.map(({ weight }) => Math.ceil((total * weight) / weights));
}
