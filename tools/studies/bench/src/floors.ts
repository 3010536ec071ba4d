/**
 * Measures the cost of cryptographic, memory and disk primitives on this machine. A benchmark's floor is the total cost
 * of the primitives that it cannot avoid.
 */
import { createCipheriv, createHash, diffieHellman, generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { median } from '@secagg/testbed/measure';
import { measureVerifyMs, signReference } from '@secagg/testbed/pace';
import { diskFloor } from './load/floor';

/** CPU time per operation, in milliseconds. */
type CpuCosts = {
  readonly sign: number;
  readonly verify: number;
  /** One X25519 key exchange with an already imported key. */
  readonly exchange: number;
  /** Encrypting one megabyte (10^6 bytes). Node.js returns the output in newly allocated memory. */
  readonly aes: number;
  /** Hashing one megabyte. */
  readonly hash: number;
  /** Copying one megabyte, which is a lower bound for adding it to a sum. */
  readonly copy: number;
  /** Writing one megabyte to new memory, which the operating system must first map and clear. */
  readonly allocate: number;
  /** Parsing one megabyte of JSON that consists of small objects. */
  readonly parse: number;
};

export type Floors = CpuCosts & {
  /** Returns the elapsed time per row, in milliseconds, of durable inserts with `group` rows per transaction. */
  readonly measureInsert: (bytes: number, group: number) => number;
};

const MEGABYTE = 1_000_000;
const INSERT_SECONDS = 2;

/** Returns the CPU time of an operation in signature verifications, from nine paired series. */
function measureCost(times: number, run: () => unknown, summarise = median): number {
  const series = Array.from({ length: 9 }, () => {
    const verifyMs = measureVerifyMs();
    const before = process.cpuUsage();
    for (let i = 0; i < times; i++) run();
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1000 / times / ((verifyMs + measureVerifyMs()) / 2);
  });
  return summarise(series);
}

/** Page faults can double the time of an operation that allocates, so only its fastest series is a lower bound. */
const fastest = (series: readonly number[]): number => Math.min(...series);

let costs: CpuCosts | undefined;

/** Returns the floors at a moment when verifying a signature takes `verifyMs`. */
export function getFloors(verifyMs: number): Floors {
  costs ??= measureCosts();
  const times = Object.entries(costs).map(([name, cost]) => [name, cost * verifyMs]);
  return { ...(Object.fromEntries(times) as CpuCosts), measureInsert };
}

/** Uses the file system on which the benchmarks' fleets store their data. */
function measureInsert(bytes: number, group: number): number {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
  try {
    return 1000 / diskFloor(join(directory, 'floor.db'), bytes, group, INSERT_SECONDS);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function measureCosts(): CpuCosts {
  const own = generateKeyPairSync('x25519');
  const other = generateKeyPairSync('x25519');
  const pair = { privateKey: own.privateKey, publicKey: other.publicKey };
  const bytes = Buffer.alloc(MEGABYTE);
  const key = randomBytes(32);
  const nonce = Buffer.alloc(16);
  const to = Buffer.alloc(MEGABYTE);
  // Retain the outputs. The allocator would otherwise reuse their memory in some runs, which cuts the time to a third.
  const outputs: Buffer[] = [];
  const json = JSON.stringify(Array.from({ length: 100 }, (_, i) => ({ id: `call-${i}`, ok: true, cost: i / 7 })));
  return {
    sign: measureCost(500, signReference),
    verify: 1,
    exchange: measureCost(500, () => diffieHellman(pair)),
    aes: measureCost(20, () => outputs.push(createCipheriv('aes-256-ctr', key, nonce).update(bytes)), fastest),
    hash: measureCost(20, () => createHash('sha256').update(bytes).digest()),
    copy: measureCost(500, () => to.set(bytes)),
    allocate: measureCost(20, () => outputs.push(Buffer.from(bytes)), fastest),
    parse: measureCost(1000, () => JSON.parse(json)) / (json.length / MEGABYTE),
  };
}

/** Returns the keystream size for 48-bit words, in megabytes. */
const keystream = (words: number): number => (6 * words) / MEGABYTE;

export const MEMBERS = 7;
const PIECES = 21;
/** Number of pieces that each member holds. */
const HELD = 15;

/** A router seals a box to every member, generates the keystream of every piece, and signs. */
export const routerFloor = (words: number) => (floor: Floors) =>
  MEMBERS * floor.exchange + PIECES * keystream(words) * floor.aes + floor.sign;

/** A coordinator verifies a contribution, hashes it, adds it to the sum, and signs a receipt. */
export const contributionFloor = (bytes: number) => (floor: Floors) =>
  floor.verify + floor.sign + (bytes / MEGABYTE) * (floor.hash + floor.copy);

/** For long vectors, a coordinator also spends much of a round writing the ciphertexts into the transcript. */
export const longRoundFloor = (routers: number, bytes: number) => (floor: Floors) =>
  routers * (contributionFloor(bytes)(floor) + (bytes / MEGABYTE) * floor.allocate);

/** A member verifies and decrypts every contribution, and generates the keystreams of its pieces. */
export const memberFloor = (routers: number, words: number) => (floor: Floors) =>
  routers * (floor.verify + floor.exchange + HELD * keystream(words) * (floor.aes + floor.copy));

/** A router verifies a quorum of votes and the attestations of t members. */
export const settleFloor = (floor: Floors): number => (5 + 3) * floor.verify;

/** A coordinator processes each contribution and stores it durably, with `group` contributions per transaction. */
export const ingestFloor = (bytes: number, group: number) => (floor: Floors) =>
  contributionFloor(bytes)(floor) + floor.measureInsert(bytes, group);

export const jsonFloor = (bytes: number) => (floor: Floors) => (bytes / MEGABYTE) * floor.parse;

/**
 * Converts CPU time to elapsed time. More than two cores do not lower the floor, because the limits were not measured
 * with more.
 */
export const inParallel = (floor: (floors: Floors) => number) => (floors: Floors) =>
  floor(floors) / Math.min(availableParallelism(), 2);

/** Converts a floor from milliseconds per operation to operations per second. */
export const perSecond = (floor: (floors: Floors) => number) => (floors: Floors) => 1000 / floor(floors);

/** Converts a floor from milliseconds to seconds. */
export const inSeconds = (floor: (floors: Floors) => number) => (floors: Floors) => floor(floors) / 1000;
