/** The conditions of the coordinator's own process and configuration. */
import { defineCondition } from '@secagg/conditions/condition';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';

export const shuttingDown = defineCondition({
  reason: 'shutting_down',
  title: 'The coordinator is shutting down',
  summary: 'The coordinator is shutting down.',
  severity: 'broken',
  detail: () => 'the service is shutting down',
  remedies: () => [{ actor: 'operator', text: 'wait, or use another replica' }],
});

export const storeUnwritable = defineCondition({
  reason: 'store_unwritable',
  title: 'Data cannot be stored',
  summary: 'The coordinator cannot write its journal. Check the disk or the database.',
  severity: 'broken',
  detail: () => 'the journal is not writable',
  remedies: () => [{ actor: 'operator', text: 'check the disk, or the database and its connection' }],
});

export const outcomeNotStored = defineCondition({
  reason: 'outcome_not_stored',
  title: 'Rounds are paused',
  summary:
    "A cluster's rounds are [paused](storage.md#if-a-result-cannot-be-stored) until an earlier outcome is stored.",
  severity: 'broken',
  detail: ({ round }: { round: number }) =>
    `the coordinator has not stored the outcome of round ${round} for over a minute, so it has paused the cluster's ` +
    'rounds, which would spend privacy budget without a result',
  remedies: () => [
    {
      actor: 'operator',
      text:
        'fix the cause, which `task_failing` or the log of the coordinator or another replica reports; ' +
        'the result is then stored, and rounds resume without a restart',
    },
  ],
});

export const sessionSettingsLost = defineCondition({
  reason: 'session_settings_lost',
  title: 'The database pooler is incompatible',
  summary:
    'A pooler in transaction mode discards the settings of the database sessions. Switch it to session mode, and ' +
    'restart the coordinator.',
  severity: 'due',
  detail: () =>
    'the database sessions lose their settings, as behind a pooler in transaction mode, so contributions can be ' +
    'rejected, and a crash of the database can lose acknowledged data',
  remedies: () => [
    {
      actor: 'operator',
      text:
        'switch the pooler to session mode and restart it, or use the direct address of the database, ' +
        'and then restart the coordinator',
    },
  ],
});

interface ClockError {
  readonly aheadMs: number;
  readonly toleranceMs: number;
  /** How many of the fleet's nodes disagree with the coordinator. */
  readonly count: number;
  readonly nodes: number;
}

export const clockOff = defineCondition({
  reason: 'clock_off',
  title: 'The clocks disagree',
  summary: "The coordinator's clock differs from most nodes' by more than [the policy tolerates](#network-and-clocks).",
  severity: 'broken',
  detail: ({ aheadMs, toleranceMs, count, nodes }: ClockError) =>
    `the coordinator's clock is about ${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} ` +
    `the clocks of ${count} of ${nodes} nodes (limit: ${toleranceMs / 1000} s), so they reject its rounds`,
  remedies: () => [
    {
      actor: 'operator',
      text: "synchronise the coordinator's clock with NTP, or the database server's clock if it uses PostgreSQL",
    },
  ],
});

export const planConflict = defineCondition({
  reason: 'plan_conflict',
  title: 'The plan violates the policy',
  summary:
    "A cluster's plan violates the policy, so that cluster runs no rounds. Change one of them before you restart, " +
    'or the coordinator exits with status 78.',
  severity: 'broken',
  detail: ({ cluster, violation }: { cluster: string; violation: string }) =>
    `the plan for cluster ${cluster} violates the fleet policy: ${violation}`,
  remedies: () => [
    {
      actor: 'operator',
      text:
        'change the plan in the configuration file, and restart the coordinator or send it SIGHUP, ' +
        'because the cluster runs no rounds until then',
    },
    { actor: 'authority', text: 'alternatively, publish a policy that allows the plan' },
  ],
});

export const clusterUnconverted = defineCondition({
  reason: 'cluster_unconverted',
  title: 'The cluster must be converted',
  summary: 'A cluster of reward signals has no signed pairs, so it runs no rounds until you convert it.',
  severity: 'due',
  detail: () =>
    'the cluster starts no rounds, because its policy signs no model–task pairs; its nodes retain new requests for ' +
    'seven days by default',
  remedies: ({ cluster }: { cluster: string }) => [
    { actor: 'authority', text: 'convert the cluster', command: ['fleet', 'upgrade', '--cluster', cluster] },
  ],
});

export const notPlanned = defineCondition({
  reason: 'not_planned',
  title: 'A cluster has no plan',
  summary: "The coordinator's configuration lacks a cluster of the policy.",
  severity: 'due',
  detail: () => 'the policy lists a cluster that this coordinator has no plan for',
  remedies: () => [
    {
      actor: 'operator',
      text: "add the cluster under `clusters` in the coordinator's configuration file",
      command: ['cluster', 'apply', '--help'],
    },
  ],
});

interface RoundLimit {
  readonly limit: number;
  readonly routers: number;
  /** `setting` if `maxParticipants` is the limit, and otherwise what the round sums. */
  readonly cause: 'setting' | 'vector' | 'requests';
}

const SMALLER_ROUND = {
  vector: 'use a shorter vector',
  requests: 'list fewer models or tasks (for the transcript), lower the limit on requests (for the words)',
};

export const roundTooSmall = defineCondition({
  reason: 'round_too_small',
  title: 'A round cannot include every router',
  summary: 'A round cannot include every router, because of `maxParticipants` or its size.',
  severity: ({ cause }: RoundLimit) => (cause === 'setting' ? 'note' : 'due'),
  detail: ({ limit, routers, cause }) =>
    `a round can include only ${limit} of the cluster's ${routers} routers, because ` +
    (cause === 'setting'
      ? "the coordinator's configuration sets maxParticipants"
      : 'more contributions would not fit in its transcript or its words'),
  remedies: ({ cause }) => [
    {
      actor: 'operator',
      text:
        cause === 'setting'
          ? 'remove `maxParticipants` so that it follows the roster, and restart the coordinator or send it SIGHUP'
          : `${SMALLER_ROUND[cause]}, or divide the routers among several clusters`,
    },
  ],
});

interface Retention {
  readonly setting: string;
  readonly retentionMs: number;
  readonly purpose: string;
  /** The number of rounds that the purpose needs. */
  readonly rounds: number;
  readonly intervalMs: number;
}

export const retentionTooShort = defineCondition({
  reason: 'retention_too_short',
  title: 'Rounds are deleted too early',
  summary: 'The coordinator deletes rounds that the detection of regressions needs.',
  severity: 'note',
  detail: ({ setting, retentionMs, purpose, rounds, intervalMs }: Retention) =>
    `${purpose} needs ${rounds} rounds, but \`${setting}\` covers only ${Math.floor(retentionMs / intervalMs)}`,
  remedies: ({ setting, rounds, intervalMs }) => {
    // The extra third allows for rounds that fail.
    const days = Math.ceil((4 * rounds * intervalMs) / (3 * DAY_MS));
    return [{ actor: 'operator', text: `set \`${setting}\` to ${days * DAY_MS}, and restart the coordinator` }];
  },
});

export const historyRecovering = defineCondition({
  reason: 'regression_history_incomplete',
  title: 'The regression history is incomplete',
  summary: 'The coordinator is still reading the rounds of an earlier release.',
  severity: 'note',
  detail: () =>
    'regressions are not known yet, because the coordinator is reading the transcripts of an earlier release',
  remedies: () => [{ actor: 'operator', text: 'check again in a few minutes' }],
});

export const historyRestored = defineCondition({
  reason: 'regression_history_incomplete',
  title: 'The regression history is incomplete',
  summary: "The regression report may lack rounds, because the coordinator's database was restored.",
  severity: 'note',
  detail: ({ firstRound }: { firstRound: number }) =>
    `the regression report may lack rounds and baselines from before round ${firstRound}, ` +
    "because the coordinator's database was replaced or restored; round numbers jumped ahead, so that none is used twice",
  remedies: () => [{ actor: 'operator', text: "check a node's report for regressions that began before that round" }],
});
