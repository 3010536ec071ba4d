/** The faults that last for one period or more. The random faults in `../faults` are too brief to lose a period. */
import { writeLedgerMarker } from '@secagg/host/ledger-marker';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Member, type StatusFleet } from './status-fleet';

export type Repair = () => void | Promise<void>;

/** Starts a fault, and returns the function that repairs it. */
type StartFault = (fleet: StatusFleet, member: Member) => Repair | Promise<Repair>;

/** Less than the cost of one round. */
export const TINY_BUDGET_RHO = 1e-6;
/** The owner's bound on what a node spent before it lost its disk. It exceeds the cost of a scene's rounds. */
const ASSUMED_SPENT_RHO = 0.1;

function shiftClock(fleet: StatusFleet, member: Member, errorMs: number): Repair {
  const setError = (clockErrorMs: number): void => {
    member.clockErrorMs = clockErrorMs;
    fleet.setClocks();
  };
  setError(errorMs);
  return () => setError(0);
}

/** Each of these faults keeps its node out of rounds. */
export const NODE_FAULTS = {
  async downtime(_fleet, { machine }) {
    await machine.kill();
    return () => machine.start();
  },
  'cut-link': ({ stage }, { id }) => stage.lose({ from: [id] }),
  'lost-upload': ({ stage }, { id }) => stage.lose({ from: [id], messages: ['POST contributions'] }),
  'full-disk'({ stage }, { id, machine }) {
    const freeDisk = stage.chaos.fillDisk(id);
    return () => {
      freeDisk();
      return machine.start();
    };
  },
  'fast-clock': (fleet, member) => shiftClock(fleet, member, 10 * MINUTE_MS),
  'slow-clock': (fleet, member) => shiftClock(fleet, member, -10 * MINUTE_MS),
  async 'exhausted-budget'(fleet, member) {
    await fleet.restartNode(member, { budgetRho: TINY_BUDGET_RHO });
    return () => fleet.restartNode(member);
  },
  /** Follows "A lost ledger" in docs/reference/recovery.md. */
  async 'replaced-node'(fleet, member) {
    await member.machine.kill();
    member.machine.eraseDisk();
    writeLedgerMarker(fleet.files.keyFile(member.id), ASSUMED_SPENT_RHO);
    member.history = { createdAtMs: fleet.nowMs, batches: [] };
    await member.machine.start();
    return () => undefined;
  },
} satisfies Record<string, StartFault>;

export type NodeFault = keyof typeof NODE_FAULTS;

/** These faults change only what a gateway reports. */
export const GATEWAY_FAULTS = ['renamed-model', 'silent-gateway'] as const;

export type FaultKind = NodeFault | (typeof GATEWAY_FAULTS)[number];

export const isNodeFault = (kind: FaultKind | undefined): kind is NodeFault =>
  kind !== undefined && kind in NODE_FAULTS;
