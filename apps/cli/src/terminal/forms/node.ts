/** The terminal forms of the commands that a node's owner runs. */
import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { locateGuarantee } from '@secagg/host/accepted-terms';
import { formatPrintFile } from '@secagg/host/shell-quote';
import { locateGatewayLines } from '../../joining/gateway-lines';
import { type Joined } from '../../joining/join';
import { ROUTED_TERMS } from '../../joining/signal-declarations';
import { type SendReport } from '../../send/report';
import { hide, ownText, type TerminalForm, type TerminalForms } from '../form';
import { type Fields } from '../../base/text-layout';
import { suggest, suggestForService, suggestService } from '../suggestions';

type JoinResult = Joined & { readonly start?: string };

const omitIfEmpty = (lines: readonly string[]): readonly string[] | undefined => (lines.length > 0 ? lines : undefined);
const shortenPath = (file: string): string => (relative('.', file).startsWith('..') ? file : relative('.', file));
const suggestReading = (purpose: string, file: string): string[] =>
  existsSync(file) ? [`${purpose}: ${formatPrintFile(shortenPath(file))}`] : [];

/** Replaces the fields that the summary of the guarantee covers. The owner's own declarations are still shown. */
const shortenGuarantee = ({ privacySummary = [], signals = [] }: Joined): Fields => ({
  ...hide<JoinResult>('privacySummary', 'periods', 'readers'),
  privacy: privacySummary.join(' '),
  signals: omitIfEmpty(signals.filter((line) => line !== ROUTED_TERMS)),
});

const joined: TerminalForm<JoinResult> = (result, invocation) => {
  const { id, fleet, folder: directory } = result;
  return {
    title: `Set up the node ${id}${fleet ? ` of the fleet ${fleet}` : ''} in the directory ${directory}.`,
    fields: {
      ...hide<JoinResult>('id', 'fleet', 'folder', 'config', 'connect_gateway', 'litellm', 'next', 'start'),
      ...(result.privacySummary !== undefined && shortenGuarantee(result)),
      admission: result.next,
    },
    verbatim: [
      ...suggestReading('To read the whole guarantee', locateGuarantee(directory)),
      ...(result.connect_gateway ? suggestReading('To connect your gateway', locateGatewayLines(directory)) : []),
      ...(result.litellm ? ['', ...result.litellm] : []),
    ].join('\n'),
    next: invocation.options.start
      ? undefined
      : ['start the node', suggestService(invocation, 'router-node', result.config)],
  };
};

export const NODE_FORMS = {
  'litellm init': ownText,
  join: joined,
  names: (_: object, invocation) => ({ next: ['check the node', suggestForService(invocation, 'status')] }),
  send: ({ trial }: SendReport, invocation) => ({
    next: trial ? ['run a round', suggest(invocation, 'round start --wait')] : undefined,
  }),
} satisfies TerminalForms;
