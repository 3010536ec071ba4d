/** Generates bash and zsh completion from the command definitions. */
import { type Command } from 'commander';
import { command } from './command';
import { CommandResult } from '../base/output';
import { oneOf } from '../base/parse';
import { OPERATION_FORMS } from '../terminal/forms/operations';

export const completionCommand = (program: Command) =>
  command(
    'completion',
    'print a shell completion script; load it with source <(secagg completion bash)',
    OPERATION_FORMS.completion,
  )
    .argument('<shell>', 'bash or zsh', oneOf('bash', 'zsh'))
    .action((shell) => {
      const text = script(listCompletions(program, '').join('\n'));
      return new CommandResult(
        undefined,
        shell === 'zsh' ? `autoload -U +X bashcompinit && bashcompinit\n${text}` : text,
      );
    });

/**
 * Lists the words that can follow each command, such as the subcommands of `fleet` and the options of `fleet issue`.
 */
function listCompletions(command: Command, path: string): string[] {
  const words = [
    ...command.commands.map((child) => child.name()),
    ...command.options.map(({ long }) => long),
    '--help',
  ];
  return [
    `    '${path}') echo '${words.join(' ')}' ;;`,
    ...command.commands.flatMap((child) => listCompletions(child, `${path} ${child.name()}`.trim())),
  ];
}

const script = (cases: string): string => `_secagg_words() {
  case "$1" in
${cases}
    *) return 1 ;;
  esac
}
_secagg() {
  local word path=''
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    _secagg_words "\${path:+$path }$word" > /dev/null && path="\${path:+$path }$word"
  done
  COMPREPLY=($(compgen -W "$(_secagg_words "$path")" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _secagg secagg`;
