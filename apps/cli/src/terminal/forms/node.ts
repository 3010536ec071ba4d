/** The terminal forms of the commands that a node's owner runs. */
import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { formatPrintFile, locateGuarantee } from '@secagg/host';
import { locateGatewayLines } from '../../joining/gateway-lines';
import { ROUTED_TERMS } from '../../joining/signal-declarations';
import { hide, ownText, type TerminalForm, type TerminalForms, type Fields } from '../form';
import { suggestForService, suggestService } from '../suggestions';

const toLines = (lines: unknown): string[] => (lines ?? []) as string[];
const joinLines = (lines: unknown): string => toLines(lines).join('\n');
const omitIfEmpty = (lines: readonly string[]): readonly string[] | undefined => (lines.length > 0 ? lines : undefined);
const suggestReading = (purpose: string, file: string): string[] =>
  existsSync(file) ? [`${purpose}: ${formatPrintFile(relative('.', file))}`] : [];

/** Replaces the fields that the summary of the guarantee covers. The owner's own declarations are still shown. */
const shortenGuarantee = ({ privacySummary, signals }: Fields): Fields => ({
  ...hide('privacySummary', 'periods', 'readers'),
  privacy: toLines(privacySummary).join(' '),
  signals: omitIfEmpty(toLines(signals).filter((line) => line !== ROUTED_TERMS)),
});

const joined: TerminalForm = (result, { options }) => {
  const { id, fleet, folder } = result as Record<string, string | undefined>;
  const directory = String(folder);
  return {
    title: `Set up the node ${id}${fleet ? ` of the fleet ${fleet}` : ''} in the directory ${directory}.`,
    fields: {
      ...hide('id', 'fleet', 'folder', 'config', 'connect_gateway', 'litellm', 'next', 'start'),
      ...(result.privacySummary !== undefined && shortenGuarantee(result)),
      admission: result.next,
    },
    verbatim: joinLines([
      ...suggestReading('To read the whole guarantee', locateGuarantee(directory)),
      ...(result.connect_gateway ? suggestReading('To connect your gateway', locateGatewayLines(directory)) : []),
      ...(result.litellm ? ['', ...toLines(result.litellm)] : []),
    ]),
    next: options.start ? undefined : ['start the node', suggestService('router-node', result.config)],
  };
};

const reconfigured: TerminalForm = ({ config, litellm, next }) =>
  next === undefined
    ? { title: 'Nothing was changed.' }
    : {
        title: 'Saved the settings. A running node uses its previous settings until it restarts.',
        fields: hide('litellm', 'next'),
        verbatim: joinLines(litellm),
        next: ['stop the node and start it again', suggestService('router-node', config)],
      };

const exported: TerminalForm = ({ file, kind }, invocation) => {
  const isPrivate = kind === 'private';
  if (file === undefined) {
    const save = suggestForService(invocation, 'priors export', ...(isPrivate ? ['--include-own'] : []));
    return { title: 'The pack is ready to export.', next: ['save it', `${save} --out priors.json`] };
  }
  return {
    title: `Exported the priors.${isPrivate ? ' Never share the file, because it includes your own requests.' : ''}`,
    next:
      invocation.options.format === 'json'
        ? ["verify the pack with `secagg priors verify FILE --coordinator URL` and the fleet's authority.pub"]
        : ["add the file's contents to your gateway's configuration"],
  };
};

export const NODE_FORMS: TerminalForms = {
  start: ownText,
  compare: ownText,
  'litellm init': ownText,
  join: joined,
  watch: reconfigured,
  unwatch: reconfigured,
  names: (_, invocation) => ({ next: ['check the node', suggestForService(invocation, 'status')] }),
  'priors export': exported,
  'priors verify': (_, { options }) => ({
    next: options.roundsOnly
      ? ['check the numbers too, by replacing --rounds-only with --coordinator or --transcripts']
      : ['convert the pack for your gateway with `secagg priors export FILE --format FORMAT`'],
  }),
};
