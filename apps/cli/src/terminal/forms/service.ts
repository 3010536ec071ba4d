/** The terminal forms of `secagg service`. */
import { type ServiceReport } from '../../installer/install';
import { type RoleName, ROLES } from '../../system/layout';
import { hide, type Summary, type TerminalForm, type TerminalForms } from '../form';
import { NODE_FORMS } from './node';

const HIDDEN = hide<ServiceReport>('dry_run', 'steps', 'paths', 'node', 'next');

const RENEWALS = {
  certbot: 'by certbot, which then reloads nginx',
  manual: 'by hand: install the coordinator again with the new files',
};

function summarise(
  { dry_run: isDryRun, steps, paths, tls_renewal: renewal, next }: ServiceReport,
  title: string,
): Summary {
  if (isDryRun)
    return {
      title: 'Nothing was changed. Without --dry-run, the command would:',
      fields: HIDDEN,
      verbatim: steps.join('\n'),
    };
  return {
    title,
    fields: { ...HIDDEN, ...paths, tls_renewal: renewal && RENEWALS[renewal] },
    next: next && [next.purpose, next.command],
  };
}

const installed: TerminalForm<ServiceReport> = (report, invocation) => {
  const role = invocation.args[0] as RoleName | undefined;
  if (role === undefined)
    return {
      verbatim: ['Completed steps:', ...report.steps].join('\n  '),
      ...summarise(report, 'Upgraded the installation.'),
    };
  const { node } = report;
  const name = [role, node?.id, node?.fleet && `of the fleet ${node.fleet}`].filter(Boolean).join(' ');
  const { service } = ROLES[role];
  const summary = summarise(
    report,
    invocation.options.start
      ? `The ${name} runs as ${service}.`
      : `Installed the files of the ${name}, and left ${service} as it was.`,
  );
  // Without the coordinator, `join` has no guarantee to show.
  if (!node?.fleet) return summary;
  const { fields, verbatim } = NODE_FORMS.join(node, invocation);
  return { ...summary, fields: { ...node, ...fields, ...summary.fields }, verbatim };
};

const removed: TerminalForm<ServiceReport> = (report, { args }) => {
  const { name, user } = ROLES[args[0] as RoleName];
  return summarise(
    report,
    `Removed the ${name}'s units${name === 'coordinator' ? ' and any nginx site' : ''}. The user ${user} and these files remain.`,
  );
};

export const SERVICE_FORMS = { 'service install': installed, 'service remove': removed } satisfies TerminalForms;
