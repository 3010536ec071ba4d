/** Measures the part of the routers' and the coordinator's CPU time that they spend in the proof system. */
import { InputProofs } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { type CpuMeter, type CpuAccount } from './meter';

export interface ProofTimes {
  /** Includes each router's verification of its own proof. */
  proveMs: number;
  /** Covers every verification by the coordinator, in any phase of the round. */
  verifyMs: number;
}

/** Wraps the methods of `InputProofs` while `work` runs, because each party creates its own instance. */
export function measureProofs<T>(meter: CpuMeter, work: () => T): [T, ProofTimes] {
  const times: ProofTimes = { proveMs: 0, verifyMs: 0 };
  function time<Result>(name: keyof ProofTimes, roles: readonly CpuAccount[], call: () => Result): Result {
    const { role } = meter;
    if (!role || !roles.includes(role)) return call();
    // Entering a role brings its total up to date.
    const beforeMs = meter.run(role, () => meter.ms(role));
    const result = meter.run(role, call);
    times[name] += meter.ms(role) - beforeMs;
    return result;
  }
  const { prototype } = InputProofs;
  const prove = Reflect.get(prototype, 'prove');
  const verify = Reflect.get(prototype, 'verify');
  prototype.prove = function (...args) {
    return time('proveMs', ['build'], () => prove.apply(this, args));
  };
  prototype.verify = function (...args) {
    return time('verifyMs', ['receive', 'coordinator'], () => verify.apply(this, args));
  };
  try {
    return [work(), times];
  } finally {
    Object.assign(prototype, { prove, verify });
  }
}
