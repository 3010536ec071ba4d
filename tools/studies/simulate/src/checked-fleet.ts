/**
 * Runs the real protocol in one process, using the wire encoding but no network. A round returns a result only if the
 * decrypted sums exactly equal what the routers sent, including their noise.
 */
import { type AuditedRound, auditTranscript } from '@secagg/protocol';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { noiseVariance } from '@secagg/protocol/internal/core/round/privacy';
import { LocalFleet, type LocalFleetOptions } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type LocalRouter } from '@secagg/protocol/internal/local/local-router';
import { type RoundConfig, transcriptMessage } from '@secagg/schema';
import { ExpectedSums } from './expected-sums';
import { type Run } from './meter';
import { UnsafeRecorder } from './randomness';
import { SecondThread } from './second-thread';

export const DELTA_INVERSE = 1_000_000;
export const ROUND_MS = 60_000;
const DURATION_MS = 1000;
/**
 * Contributions are delivered in batches of this size, as a real coordinator would receive them. Interleaving them with
 * router work would leave the CPU caches cold and make each one about 25% slower.
 */
const BATCH_SIZE = 50;

export type StudyRoundPlan = Omit<RoundPlan, 'round' | 'cluster' | 'sendDelayMs' | 'durationMs'>;

export interface Announced {
  readonly key: string;
  readonly config: RoundConfig;
}

export type OpenedRound = Extract<AuditedRound, { kind: 'opened' }>;

type Encoder = (layout: RoundConfig['layout'], router: number) => Float64Array;

export interface RoundParts {
  /** Returns a router's vector before noise is added, or undefined if the router is absent. */
  readonly vectorOf: (index: number) => Float64Array | undefined;
  /** Called after each contribution is built. */
  readonly onBuilt?: () => void;
  /** Called after the coordinator has accepted each contribution. */
  readonly onSent?: (router: LocalRouter, bytes: Uint8Array) => void;
  readonly run?: Run;
}

export class CheckedFleet {
  readonly fleet: LocalFleet;
  readonly recorder: UnsafeRecorder;
  nowMs = Date.now();
  private readonly second: SecondThread | undefined;

  /**
   * @param seed seeds all randomness, including keys; defaults to the operating system's generator
   * @param script if set, a second thread runs this script and simulates half of the routers and members
   */
  constructor(seed: string | undefined, options: Omit<LocalFleetOptions, 'random' | 'nowMs'>, script?: URL) {
    this.recorder = new UnsafeRecorder(seed);
    this.fleet = new LocalFleet({ ...options, random: this.recorder.random, nowMs: this.nowMs });
    this.fleet.startEpoch(this.nowMs);
    this.second = script && new SecondThread(script, this.fleet, seed);
  }

  announce(plan: StudyRoundPlan): Announced {
    const period = this.fleet.view.policy.clusters[0].periods && { startMs: this.nowMs };
    this.nowMs += ROUND_MS;
    return this.fleet.announce({ ...plan, ...period, sendDelayMs: 0, durationMs: DURATION_MS }, this.nowMs);
  }

  /**
   * Runs an announced round to completion.
   * @throws Error if the decrypted sums differ from what was sent
   */
  runRound({ key, config }: Announced, parts: RoundParts): OpenedRound {
    const { vectorOf, onBuilt, onSent, run = (_role, work) => work() } = parts;
    const { fleet, recorder, nowMs, second } = this;
    const { coordinator, routers } = fleet;
    const open = coordinator.open(key);
    const expected = new ExpectedSums(config);
    const elsewhere = new Map<string, Float64Array>();
    if (second)
      for (const [i, { identity }] of routers.entries()) {
        const vector = second.runsRouter(identity.id) && vectorOf(i);
        if (vector) elsewhere.set(identity.id, vector);
      }
    const contributions = second?.start('contribute', open, elsewhere, nowMs);
    for (let first = 0; first < routers.length; first += BATCH_SIZE) {
      const built: [LocalRouter, Uint8Array][] = [];
      for (const [i, router] of routers.slice(first, first + BATCH_SIZE).entries()) {
        const vector = second?.runsRouter(router.identity.id) ? undefined : vectorOf(first + i);
        if (!vector) continue;
        built.push([router, expected.build(router, open, vector, { recorder, nowMs, run })]);
        onBuilt?.();
      }
      for (const [router, bytes] of built) {
        run('router', () => router.send(coordinator, key, bytes));
        onSent?.(router, bytes);
      }
    }
    if (second && contributions) {
      const { sent, sum } = contributions();
      expected.merge(sum);
      second.start(
        'keepReceipts',
        key,
        new Map([...sent].map(([id, bytes]) => [id, coordinator.contribute(key, bytes)])),
      );
      second.runCommittee(nowMs + DURATION_MS);
    } else runCommittee(coordinator, fleet.members, nowMs + DURATION_MS);
    const transcript = coordinator.publish(key);
    const audited = run('auditor', () =>
      auditTranscript(fleet.authority.publicKey, transcriptMessage.view(transcript)),
    );
    if (audited.kind !== 'opened') throw new Error('the round was aborted');
    expected.check(audited);
    return audited;
  }

  /** Runs a round in which every router takes part, and calibrates the noise for that. */
  sumAll(plan: Pick<StudyRoundPlan, 'keys' | 'fields' | 'maxRequestsPerRouter' | 'privacy'>, encode: Encoder) {
    const { length } = this.fleet.routers;
    const announced = this.announce({ ...plan, minParticipantsPerGroup: length, maxParticipants: length });
    const { key, config } = announced;
    const vectors = this.fleet.routers.map((_, i) => encode(config.layout, i));
    const opened = this.runRound(announced, { vectorOf: (i) => vectors[i].slice() });
    this.forget(key);
    return { opened, config, vectors, sums: opened.sums[0].values, noiseVariance: noiseVariance(config, length) };
  }

  forget(key: string): void {
    this.fleet.forget(key);
    this.second?.start('forget', key);
  }
}
