/** The terminal forms of the commands that a node's owner runs. */
import { existsSync } from 'node:fs';
import { shellQuote } from '@secagg/host';
import { locateGuarantee } from '../../joining/guarantee';
import { hide, ownText, type TerminalForm, type TerminalForms } from '../form';
import { getExecutable, suggestForService, suggestService } from '../suggestions';

const GATEWAY_HEADINGS: Readonly<Record<string, string>> = {
  litellm_shell: 'To connect LiteLLM, run this in the directory of its config.yaml:',
  litellm_config_yaml: 'Then add this to config.yaml:',
  or_opentelemetry: 'Or, to connect a gateway with OpenTelemetry:',
  then_check: 'To check that requests arrive:',
};

/** Drops comments, which an interactive zsh would pass as arguments. */
const formatGatewayLine = (line: string): string =>
  `  ${line.replace(/ # .*/, '').replace(/^secagg/, getExecutable())}`;

const joinLines = (lines: unknown): string => ((lines ?? []) as string[]).join('\n');

const joined: TerminalForm = (result, { options }) => {
  const guarantee = locateGuarantee(String(result.folder));
  const gateway = Object.entries((result.connect_gateway ?? {}) as Record<string, string[]>).flatMap(
    ([name, lines]) => [GATEWAY_HEADINGS[name], ...lines.map(formatGatewayLine)],
  );
  const paragraphs = [
    existsSync(guarantee) ? `To read the whole guarantee:\n  cat ${shellQuote(guarantee)}` : '',
    joinLines(gateway),
    joinLines(result.litellm),
  ];
  return {
    title: `Set up the node ${String(result.id)} in the directory ${String(result.folder)}.`,
    fields: {
      ...hide('id', 'folder', 'config', 'privacySummary', 'connect_gateway', 'litellm', 'next', 'start'),
      privacy: result.privacySummary,
      admission: result.next,
    },
    verbatim: paragraphs.filter(Boolean).join('\n\n'),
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
        ? ["verify the pack with `secagg priors verify` and the fleet's authority.pub"]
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
  'priors verify': ownText,
};
