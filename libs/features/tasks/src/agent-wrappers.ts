/** Removes the text that coding agents add to user messages, so that only the user's own words are classified. */

/** Elements that contain context, reminders or tool output. */
const CONTEXT_TAGS = [
  'additional_data',
  'attached_files',
  'attachments',
  'bash-input',
  'bash-stderr',
  'bash-stdout',
  'command-message',
  'command-name',
  'editorContext',
  'environment_context',
  'environment_details',
  'environment_info',
  'file_content',
  'folder_content',
  'function_results',
  'git_status',
  'ide_diagnostics',
  'ide_opened_file',
  'ide_selection',
  'local-command-caveat',
  'local-command-stderr',
  'local-command-stdout',
  'project_layout',
  'reminderInstructions',
  'system-reminder',
  'system_reminder',
  'task-notification',
  'tool_response',
  'tool_result',
  'turn_aborted',
  'user_info',
  'user_instructions',
  'user_shell_command',
  'workspace_info',
];
const CONTEXT_TAG = new RegExp(`<(/?)(${CONTEXT_TAGS.join('|')})(?: [^<>]{0,300})?>`, 'g');

/** Elements that contain the user's words. If a message has one, the rest of the message is context. */
const REQUEST_TAGS = ['user_query', 'userRequest', 'command-args'];
/** People also use these names in their own prompts, so they count only next to an `<environment_details>` block. */
const AMBIGUOUS_REQUEST_TAGS = ['user_message', 'task', 'feedback'];
const REQUEST_HEADING = '## My request for Codex:';

/** Openings of messages that an agent generates and sends with the role `user`. */
const GENERATED_MESSAGE = new RegExp(
  `^(?:${[
    String.raw`\[\w{1,60}(?: [^\n]{0,500})?\] Result:`,
    String.raw`\[ERROR\] You did not use a tool`,
    String.raw`\[TASK RESUMPTION\]`,
    String.raw`# AGENTS\.md instructions for `,
    String.raw`This is the Gemini CLI\. We are setting up the context`,
    String.raw`I have \*added these files to the chat\*`,
    'Here are summaries of some files present in my git repo',
    '(?:Observation|OBSERVATION):',
  ].join('|')})`,
);
/** Notices that an agent puts in front of the user's words. */
const NOTICE = /^(?:\[Request interrupted by user[^\]\n]{0,40}\]|Caveat: The messages below were generated[^\n]*)/;

/** Returns the user's own words in a message, or `''` if there are none. Runs in time linear in the message length. */
export function stripAgentWrappers(message: string): string {
  const text = (message.includes('<') ? removeContextElements(message) : message).trim();
  const tags = message.includes('<environment_details>') ? [...REQUEST_TAGS, ...AMBIGUOUS_REQUEST_TAGS] : REQUEST_TAGS;
  for (const tag of tags) {
    const content = readElement(text, tag);
    if (content !== undefined) return content.trim();
  }
  const heading = text.indexOf(REQUEST_HEADING);
  if (heading >= 0) return text.slice(heading + REQUEST_HEADING.length).trim();
  return GENERATED_MESSAGE.test(text) ? '' : text.replace(NOTICE, '').trim();
}

function removeContextElements(text: string): string {
  let result = '';
  let position = 0;
  let openTag: string | undefined;
  for (const { 0: tag, 1: slash, 2: name, index } of text.matchAll(CONTEXT_TAG)) {
    if (openTag === undefined && slash === '') {
      result += text.slice(position, index);
      position = index;
      openTag = name;
    } else if (openTag !== undefined && slash === '/') {
      // Advance at every closing tag, because a gateway that truncates the message may have cut out the matching tag.
      position = index + tag.length;
      if (name === openTag) openTag = undefined;
    }
  }
  // An opening tag with no closing tag after it stays: the user may be asking about the tag.
  return result + text.slice(position);
}

function readElement(text: string, name: string): string | undefined {
  const start = text.indexOf(`<${name}>`);
  const end = start < 0 ? -1 : text.indexOf(`</${name}>`, start);
  return end < 0 ? undefined : text.slice(start + name.length + 2, end);
}
