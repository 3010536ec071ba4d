/** Checks the two limits that only nginx.conf can set. The installer never edits that file. */

/** These values are enough for 2,500 routers on one worker. */
const CONNECTIONS = 16_000;
const FILES = 16_384;
/** nginx's own default. */
const DEFAULT_CONNECTIONS = 512;
const MAIN_FILE = '/etc/nginx/nginx.conf';

function findLimit(configuration: string, directive: string): number | undefined {
  const match = new RegExp(`\\b${directive}\\s+["']?(\\d+)`).exec(configuration.replace(/#.*/g, ''));
  return match ? Number(match[1]) : undefined;
}

const formatReplacement = (directive: string, value: number): string => `s/${directive}[^;]*;/${directive} ${value};/`;

/**
 * Returns a warning whose command raises only the limits that are too low.
 * @param configuration the output of `nginx -T`
 * @param inheritedFiles the limit of open files that systemd gives nginx
 */
export function adviseOnLimits(configuration: string, inheritedFiles: number): string | undefined {
  const ownConnections = findLimit(configuration, 'worker_connections');
  const ownFiles = findLimit(configuration, 'worker_rlimit_nofile');
  const [connections, files] = [ownConnections ?? DEFAULT_CONNECTIONS, ownFiles ?? inheritedFiles];
  const edits: string[] = [];
  if (files < FILES)
    edits.push(ownFiles ? formatReplacement('worker_rlimit_nofile', FILES) : `1i worker_rlimit_nofile ${FILES};`);
  if (connections < CONNECTIONS)
    edits.push(
      ownConnections
        ? formatReplacement('worker_connections', CONNECTIONS)
        : `s/^\\s*events\\s*{/& worker_connections ${CONNECTIONS};/`,
    );
  if (edits.length === 0) return undefined;
  return (
    `each nginx worker allows only ${connections} connections and ${files} open files, so nodes of a large fleet ` +
    `would miss rounds; to raise the limits, run:\nsed -i ${edits.map((edit) => `-e '${edit}'`).join(' ')} ${MAIN_FILE} ` +
    '&& systemctl reload nginx'
  );
}
