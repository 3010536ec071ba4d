/**
 * Restricts the results and estimates on the monitor port (docs/reference/monitoring.md, "Protect the results").
 *
 * Every node has the whole fleet's results, so one open monitor port would defeat `--readers members`. The port has its
 * own token, because the gateway's token can also write. A caller without a token still receives the operational
 * series, so existing alerts continue to work.
 */
import { timingSafeEqual } from 'node:crypto';
import { getErrorMessage, hashToken, readTokenFile, settingName, cacheUntilChanged } from '@secagg/host';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { parseHostname } from './access';
import { type Call, type Operation } from './operation';

/** Matches the samples that name a model or a task, or that contain an estimate, including those of new metrics. */
const RESULT_SAMPLE = /^\w+\{(?:.*,)?(?:model|task|key|estimate|choice)="/;
const LOOPBACK_ADDRESS = /^(?:(?:::ffff:)?127(?:\.\d{1,3}){3}|::1)$/;
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip', 'via'];
const SETTING = settingName('monitorTokenFile');
const WITHHELD = `results and estimates are withheld from /metrics; send the token in ${SETTING} to read them`;

/**
 * Returns true for a direct request from this machine. The Host header excludes web pages that use DNS rebinding, and
 * service meshes, which forward other machines' requests over loopback.
 */
export function isLocalCall({ peerAddress = '', headers }: Pick<Call, 'peerAddress' | 'headers'>): boolean {
  const hostname = parseHostname(String(headers.host).toLowerCase());
  return (
    LOOPBACK_ADDRESS.test(peerAddress) &&
    (hostname === 'localhost' || LOOPBACK_ADDRESS.test(hostname)) &&
    PROXY_HEADERS.every((name) => headers[name] === undefined)
  );
}

const removeResults = (exposition: string): string =>
  [`# ${WITHHELD}`, ...exposition.split('\n').filter((line) => !RESULT_SAMPLE.test(line))].join('\n');

/**
 * Wraps `GET /metrics` so that only local callers and holders of the token read results. The file is read on demand,
 * so it may be missing if Prometheus runs on the same machine, and a rotation needs no restart.
 */
export function restrictResults(
  metrics: Operation,
  tokenFile: string,
  groupAccess: boolean | undefined,
  log: Pick<Logger, 'warn'>,
): Operation {
  const readHash = cacheUntilChanged(tokenFile, () => hashToken(readTokenFile(SETTING, tokenFile, groupAccess)));
  const reported = new Set<string>();
  const warnOnce = (problem: string): void => {
    if (!reported.has(problem)) log.warn(problem);
    reported.add(problem);
  };
  const isValid = (token: string): boolean => {
    try {
      return timingSafeEqual(hashToken(token), readHash());
    } catch (error) {
      warnOnce(`${getErrorMessage(error)}; the monitor port rejects every token until the file is fixed`);
      return false;
    }
  };
  return {
    ...metrics,
    async handle(call) {
      if (isLocalCall(call)) return metrics.handle(call);
      const token = /^bearer +(\S+) *$/i.exec(String(call.headers.authorization))?.[1];
      // Fail the scrape, because Prometheus would not notice that some series are missing.
      if (token !== undefined && !isValid(token)) throw new SecaggError('bad_token', 'the token is not valid');
      const reply = await metrics.handle(call);
      if (token !== undefined) return reply;
      warnOnce(WITHHELD);
      return { ...reply, body: removeResults(String(reply.body)) };
    },
  };
}
