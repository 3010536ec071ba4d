/** The terminal forms of the optional commands. */
import { hide, ownText, type TerminalForm, type TerminalForms } from '../../terminal/form';
import { suggestForService, suggestService } from '../../terminal/suggestions';
import { type ExportedPack } from '../../features/priors/pack-export';
import { type WatchChange } from '../../features/sharing/watch-settings';

const reconfigured: TerminalForm<WatchChange> = ({ config, litellm, next }, invocation) =>
  next === undefined
    ? { title: 'Nothing was changed.' }
    : {
        title: 'Saved the settings. A running node uses its previous settings until it restarts.',
        fields: hide<WatchChange>('litellm', 'next'),
        verbatim: litellm?.join('\n'),
        next: ['stop the node and start it again', suggestService(invocation, 'router-node', config)],
      };

const exported: TerminalForm<ExportedPack> = ({ file, kind }, invocation) => {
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

export const FEATURE_FORMS = {
  start: ownText,
  compare: ownText,
  watch: reconfigured,
  unwatch: reconfigured,
  'priors export': exported,
  'priors verify': (_: object, { options }) => ({
    next: options.roundsOnly
      ? ['check the numbers too, by replacing --rounds-only with --coordinator or --transcripts']
      : ['convert the pack for your gateway with `secagg priors export FILE --format FORMAT`'],
  }),
} satisfies TerminalForms;
