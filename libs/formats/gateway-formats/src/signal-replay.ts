/** The messages with which `secagg check-source --signals` has the node's code replay a sample of signals. */
import { type SignalWarning } from '@secagg/schema/internal/layout/signal-report';
import { type SignalLayout } from '@secagg/schema/internal/layout/signal-tally';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type SignalDeclarations } from '@secagg/schema/internal/signal/declarations';
import { type DeclaredMeasures } from '@secagg/schema/internal/signal/declared-measures';
import { type SignalTotals } from '@secagg/schema/internal/signal/totals';

export interface SignalReplayRequest {
  /** The JSON text of each signal and the time of its arrival, in ascending order. */
  readonly signals: readonly { readonly body: string; readonly atMs: number }[];
  /** The settings that `secagg join` would write. */
  readonly settings: SignalDeclarations & DeclaredMeasures & { readonly severalSenders?: boolean | undefined };
  readonly cluster: string;
  /** The shortest period that the policy allows. */
  readonly periodMs: number;
  /** The time between rounds, which is longer than `periodMs` if the budget requires that. */
  readonly intervalMs: number;
  readonly signedLayout: SignedLayout;
  /** The layout of the rounds that follows from `signedLayout`. */
  readonly roundLayout: SignalLayout;
}

/** The node's response to one signal. */
export type SignalOutcome = 'accepted' | 'retry' | { readonly rejection: string };

export interface SignalReplay {
  /** The outcome of each signal, in the order of the request. */
  readonly outcomes: readonly SignalOutcome[];
  /** The sums of the listed pairs in each round that received a signal, before the limit per pair applies. */
  readonly totals: readonly SignalTotals[];
  /** The number of requests that the rounds count. */
  readonly counted: number;
  /** Each warning and note of the node's status, from the first round that has it. */
  readonly warnings: readonly SignalWarning[];
  readonly notes: readonly SignalWarning[];
}
