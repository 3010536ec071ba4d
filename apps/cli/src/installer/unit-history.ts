/** How the shipped units have changed, so that an earlier release's unit does not look edited. */
import { FORMER_USER, listUnits, MONITOR_TOKENS, ROLES } from '../system/layout';

const FORMER_ACCOUNT = new RegExp(String.raw`^([ \t]*(?:User|Group)[ \t]*=[ \t]*)${FORMER_USER}(?=\s*$)`, 'gm');
const FORMER_TOKEN = new RegExp(String.raw`(?<=SECAGG_MONITOR_TOKEN_FILE=["']?)${MONITOR_TOKENS.node}(?![^\s"'])`, 'g');

/** Replaces the user and the token that the coordinator shared with the node until 0.19.0, in a unit or a drop-in. */
export const replaceSharedNames = (unit: string, text: string): string =>
  listUnits(ROLES.coordinator).includes(unit)
    ? text.replace(FORMER_ACCOUNT, `$1${ROLES.coordinator.user}`).replace(FORMER_TOKEN, MONITOR_TOKENS.coordinator)
    : text;

/** The lines that a later release has replaced. If you change a shipped line, add its former text here. */
export const FORMER_LINES: ReadonlySet<string> = new Set([
  'ExecStart=/usr/bin/node /opt/secagg/coordinator/main.js',
  'ExecStart=/usr/bin/node /opt/secagg/router-node/main.js',
  'ExecReload=/bin/kill -HUP $MAINPID',
  'ExecStart=/opt/secagg/bin/secagg join ${COORDINATOR_URL} @/etc/secagg/invitations.txt --dir /var/lib/secagg-join --start $JOIN_OPTIONS',
]);

/**
 * The start of each line that one release has added, and comments that appeared with those lines. Each variable of
 * `Environment=` counts as a line.
 */
type Addition = readonly string[];

const SIGHUP: Addition = ['RestartForceExitStatus=SIGHUP', 'ExecReload=', '# SIGHUP can kill'];
const TOKEN: Addition = ['Environment=SECAGG_MONITOR_TOKEN_FILE=', '# This port serves health checks'];
const PROXY: Addition = ['EnvironmentFile=-/etc/secagg/', '# The proxy variables'];

/** In the order of the releases. If you add a line to a shipped unit, append it here. */
const ADDITIONS: Readonly<Record<string, readonly Addition[] | undefined>> = {
  'secagg-backup.service': [['RuntimeDirectory', 'ExecStopPost=', '# The coordinator reports']],
  'secagg-coordinator.service': [
    SIGHUP,
    ['WorkingDirectory='],
    TOKEN,
    ['RuntimeDirectory', '# The coordinator records', '# A minimal system'],
  ],
  'secagg-join.service': [TOKEN, PROXY, ['# The command reads the URL']],
  'secagg-maintainer.service': [PROXY, ['RuntimeDirectory']],
  'secagg-router-node.service': [SIGHUP, TOKEN],
};

/**
 * Returns true if a shipped line is later than the release from which the installed unit comes. That release is the
 * latest of which the unit has a trace.
 * @param installed the installed unit's comments, and the lines that it shares with the shipped unit
 */
export function isAddedLater(unit: string, line: string, installed: readonly string[]): boolean {
  const additions = ADDITIONS[unit] ?? [];
  const findRelease = (text: string): number =>
    additions.findIndex((starts) => starts.some((start) => text.startsWith(start)));
  return findRelease(line) > Math.max(-1, ...installed.map(findRelease));
}
