/** Declares what the CLI adds to the problems that a service reports. */
import { defineCondition } from '@secagg/conditions/condition';

export const maintainerStopped = defineCondition({
  reason: 'maintainer_stopped',
  title: 'The maintainer is not running',
  summary: '[The maintainer](fleet.md#the-maintainer) is installed on this machine, but is not running.',
  severity: 'due',
  detail: () => 'the maintainer on this machine is not running, so nothing is admitted or renewed',
  remedies: () => [
    {
      actor: 'authority',
      text: 'run `systemctl start secagg-maintainer` as root; if it exits, `journalctl -u secagg-maintainer` has the cause',
    },
  ],
});

export const maintainerAbsent = defineCondition({
  reason: 'maintainer_stopped',
  title: 'The maintainer is not running',
  summary: 'A maintainer has run in this fleet directory without systemd, but none is running now.',
  severity: 'due',
  detail: () => 'the maintainer of this fleet directory is not running, so nothing is admitted or renewed here',
  remedies: ({ file }: { file: string }) => [
    {
      actor: 'authority',
      text:
        'start the maintainer or its container again, and read its log if it exits; if this directory is a copy, ' +
        `or you now renew by hand, delete ${file} instead`,
    },
  ],
});

export const maintainerFailing = defineCondition({
  reason: 'maintainer_failing',
  title: 'The maintainer is failing',
  summary: 'The maintainer on this machine keeps exiting, is stuck, or has failed in its latest pass.',
  severity: 'due',
  detail: ({ cause }: { cause: string }) => `the maintainer on this machine is failing: ${cause}`,
  remedies: () => [
    {
      actor: 'authority',
      text:
        'correct any error that `journalctl -u secagg-maintainer` shows; if the problem remains, run ' +
        '`systemctl restart secagg-maintainer` as root',
    },
  ],
});

interface MissingProtections {
  readonly cluster: string;
  readonly missing: readonly { readonly name: string; readonly declinedBy: string | null }[];
}

export const protectionsMissing = defineCondition({
  reason: 'protections_missing',
  title: 'Recommended protections are missing',
  summary:
    'A cluster lacks a protection of the recommended fleet, and you have not declined it. ' +
    '[Convert the cluster](upgrading.md#convert-a-cluster).',
  severity: 'due',
  detail: ({ cluster, missing }: MissingProtections) =>
    `the cluster ${cluster} lacks these recommended protections: ${missing.map(({ name }) => name).join(', ')}`,
  remedies({ cluster, missing }) {
    const options = missing.flatMap(({ declinedBy }) => declinedBy ?? []);
    const text = options.length > 0 ? `add them, or decline one by also passing ${options.join(' or ')}` : 'add them';
    return [{ actor: 'authority', text, command: ['fleet', 'upgrade', '--cluster', cluster] }];
  },
});
