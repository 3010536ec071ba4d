/** A proxy that injects network faults. The same seed always produces the same faults. */
import { createHash } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { forwardRequest, type ProxiedAnswer, type ProxiedRequest, TestProxy } from '@secagg/fixtures/proxy';

const FAULTS = ['lost-request', 'lost-response', 'doubled', 'late', 'truncated', 'bad-gateway'] as const;
export type Fault = (typeof FAULTS)[number];
const LATE_MS = 1500;

interface FaultyProxyOptions {
  readonly target: string;
  readonly seed: number;
  /** The fraction of requests that get a fault, from 0 to 1. */
  readonly share: number;
  /** Slower responses are cut off with status 504, as real proxies do to long polls. */
  readonly idleMs: number;
  /** Called for every injected fault. */
  readonly onFault: (fault: Fault) => void;
}

export function startFaultyProxy({ target, seed, share, idleMs, onFault }: FaultyProxyOptions): Promise<TestProxy> {
  let requests = 0;
  const draw = (): Fault | undefined => {
    const digest = createHash('sha256').update(`${seed} ${requests++}`).digest();
    return digest.readUInt32BE(0) / 2 ** 32 < share ? FAULTS[digest.readUInt32BE(4) % FAULTS.length] : undefined;
  };
  const forward = (request: ProxiedRequest): Promise<ProxiedAnswer> =>
    forwardRequest({ ...request, gone: AbortSignal.any([request.gone, AbortSignal.timeout(idleMs)]) }, target).catch(
      () => page(504, 'gateway timeout'),
    );
  return TestProxy.start(async (request) => {
    const fault = draw();
    if (fault) onFault(fault);
    if (fault === 'lost-request') return undefined;
    if (fault === 'bad-gateway') return page(502, 'bad gateway');
    if (fault === 'late') await pause(LATE_MS);
    const [answer] = await Promise.all([forward(request), fault === 'doubled' ? forward(request) : undefined]);
    return fault === 'lost-response'
      ? undefined
      : { ...answer, isCut: fault === 'truncated' && answer.body.length > 1 };
  });
}

const page = (status: number, text: string): ProxiedAnswer => ({
  status,
  headers: { 'content-type': 'text/html' },
  body: Buffer.from(`<html>${text}</html>`),
});
