import * as fc from 'fast-check';
import { stripAgentWrappers } from './agent-wrappers';

const WORDS = 'Add a retry to the upload.';
const ENVIRONMENT = '<environment_details>\n# Open tabs\na.ts\n</environment_details>';

it.each([
  ['reminders', `<system-reminder>a</system-reminder>\n${WORDS}\n<system-reminder>b</system-reminder>`],
  ['nested elements', `<attached_files><file_content path="a">b</file_content>c</attached_files>${WORDS}`],
  ['a truncated pair of elements', `<system-reminder>a\nb</ide_selection>${WORDS}`],
  ['context around a query', `<rules>a</rules>\n<user_query>\n${WORDS}\n</user_query>`],
  ['an environment block', `<task>\n${WORDS}\n</task>\n${ENVIRONMENT}`],
  ['a tool result with feedback', `[attempt_completion] Result:\n<feedback>${WORDS}</feedback>${ENVIRONMENT}`],
  ['a slash command', `<command-name>/plan</command-name><command-args>${WORDS}</command-args>`],
  ['editor context', `# Context from my IDE setup:\n## Active file: a.ts\n## My request for Codex:\n${WORDS}`],
  ['an interruption notice', `[Request interrupted by user for tool use]\n${WORDS}`],
])("extracts the user's words from %s", (_, message) => expect(stripAgentWrappers(message)).toBe(WORDS));

it.each([
  '<environment_context>\n<cwd>/repo</cwd>\n</environment_context>',
  '# AGENTS.md instructions for /repo\n\n<INSTRUCTIONS>Use tabs.</INSTRUCTIONS>',
  `[execute_command for 'ls'] Result:\na.ts\n${ENVIRONMENT}`,
  '<tool_response>{"ok": true}</tool_response>',
  'Observation: 3 files changed',
])('finds no user words in %j', (message) => expect(stripAgentWrappers(message)).toBe(''));

it.each([
  'What does <system-reminder> mean in this log?',
  'Why is <div><b>this</b></div> not bold?',
  'Summarize <feedback>The app is slow.</feedback> in three words.',
])('leaves %j unchanged', (message) => expect(stripAgentWrappers(message)).toBe(message));

it('removes a reminder with arbitrary content', async () => {
  await fc.assert(
    fc.property(fc.string(), fc.string(), (before, after) => {
      const message = `<system-reminder>${before}</system-reminder>${WORDS}<system-reminder>${after}</system-reminder>`;
      expect(stripAgentWrappers(message)).toBe(WORDS);
    }),
  );
});

// A quadratic scan of these 4 MB inputs would take minutes to hours.
it.each(['<system-reminder>', '<system-reminder a', '</tool_result>', '<user_query>', '<', '[a b'])(
  'handles 4 MB of repeated %j',
  (unit) => {
    const message = unit.repeat(4e6 / unit.length);
    expect(stripAgentWrappers(message)).toHaveLength(message.length);
  },
);
