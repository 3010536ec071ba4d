import { type RoundPhase } from './messages/work';

const FINAL_PHASES: readonly string[] = ['published', 'aborted', 'undecided'] satisfies RoundPhase[];

/**
 * Returns whether the coordinator has nothing more to do in a phase. Late votes can still decide an undecided round.
 */
export const isFinalPhase = (phase: string): boolean => FINAL_PHASES.includes(phase);
