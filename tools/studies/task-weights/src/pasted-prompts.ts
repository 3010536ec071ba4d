/**
 * Generates questions about pasted text and pasted code, which the public data sets lack. Without these examples, the
 * model classifies most long prompts as writing. The questions are model-written, and the pasted material is taken
 * from other training prompts.
 */
import { type Task } from '@secagg/tasks';
import { type Uniform } from '@secagg/test-support/random';
import { type LabelledPrompt } from './train';

const KINDS = [
  'text',
  'passage',
  'review',
  'article',
  'sentence',
  'document',
  'paragraph',
  'message',
  'email',
  'comment',
];
const LABELS = [
  'positive or negative',
  'sports, business, science or world news',
  'spam or not spam',
  'true, false or neither',
  'a person, a place, a company or an event',
  'satisfied or dissatisfied',
];
const THINGS = [
  'the names of all people',
  'every date',
  'the company',
  'all places',
  'the phone number',
  'the prices',
  'the keywords',
];

/** `{kind}`, `{label}` and `{thing}` are replaced with an entry from the matching list. */
const TEXT_QUESTIONS = [
  'Extract {thing} from the {kind}.',
  'Find {thing} in the following {kind}.',
  'List {thing} mentioned in the {kind} as JSON.',
  'Is this {kind} {label}?',
  'Classify the {kind} as {label}.',
  'Which category fits this {kind} best: {label}?',
  'What is the sentiment of this {kind}?',
  'How many stars would this {kind} give, from 1 to 5?',
  'Answer the question based on the {kind}.',
  'According to the {kind}, who is mentioned first?',
  'Based on the {kind} below, when did it happen?',
  'Given the {kind} above, what is the answer? Copy it from the {kind}.',
  'Does the {kind} say so? Yes, no or maybe?',
  'Choose the correct option given the {kind}.\nOptions:\n- yes\n- no',
  'Do these two sentences mean the same?',
  'Extrahiere alle Namen und Daten aus dem folgenden Text.',
  'Ist diese Bewertung positiv oder negativ?',
  'Extrais les noms et les dates du texte suivant.',
  'Cet avis est-il positif ou négatif ?',
  'Extrae los nombres y las fechas del texto siguiente.',
  '¿Esta reseña es positiva o negativa?',
  '从下面的文本中提取所有人名和日期。',
  '判断以下评论的情感是积极还是消极。',
  '将以下句子分类为：体育、科技、财经、娱乐。',
  '根据上文回答问题。',
  '找出下列文本中的关键词。',
  '给出以下内容的类别标签。',
];
const TITLES = ['Text', 'Context', 'Passage', 'Review', 'Question', 'Article', 'Sentence 1', 'Premise', '文本', '评论'];

const CODE_QUESTIONS = [
  'What does this code do?',
  'Explain this code step by step.',
  'Why does this function return the wrong result?',
  'Can you find the bug in this code?',
  'Review this code, please.',
  'I get "TypeError: undefined is not a function" here. Why?',
  'What is the difference between these two calls?',
  'What is the time complexity of this function?',
  'Why is this so slow?',
  'Was macht dieser Code?',
  'Que fait ce code ?',
  '¿Qué hace este código?',
  '解释一下这段代码。',
  '这段代码有什么错误？',
];

export function generatePastedPrompts(prompts: readonly LabelledPrompt[], random: Uniform): LabelledPrompt[] {
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)];
  const prose = prompts.filter(({ text, task }) => text.length > 60 && task !== 'code_generation');
  const code = prompts.filter(({ source }) => source === 'humaneval');
  const pickExcerpt = (pool: readonly LabelledPrompt[]): string => {
    const { text } = pick(pool);
    const start = Math.floor(random() * Math.max(1, text.length - 200));
    return text.slice(start, start + 80 + Math.floor(random() * 900)).replace(/^\S*\s/, '');
  };
  const fillPlaceholders = (pattern: string): string =>
    pattern.replaceAll('{kind}', pick(KINDS)).replace('{label}', pick(LABELS)).replace('{thing}', pick(THINGS));
  const createTextQuestion = (): string => {
    const question = fillPlaceholders(pick(TEXT_QUESTIONS));
    const excerpt = pickExcerpt(prose);
    const title = pick(TITLES);
    return pick([
      `${question}\n\n${excerpt}`,
      `${question}\n${title}: "${excerpt}"`,
      `${excerpt}\n${question}`,
      `${title}: ${excerpt}\n\n${question}\nAnswer:`,
    ]);
  };
  const createCodeQuestion = (): string => {
    const question = pick(CODE_QUESTIONS);
    const excerpt = `\`\`\`\n${pickExcerpt(code)}\n\`\`\``;
    return pick([`${question}\n\n${excerpt}`, `${excerpt}\n${question}`]);
  };
  const generate = (count: number, task: Task, createText: () => string): LabelledPrompt[] =>
    Array.from({ length: count }, () => ({ text: createText(), task, source: 'pasted' }));
  return [
    ...generate(prose.length === 0 ? 0 : 1200, 'extraction', createTextQuestion),
    ...generate(code.length === 0 ? 0 : 400, 'code_understanding', createCodeQuestion),
  ];
}
