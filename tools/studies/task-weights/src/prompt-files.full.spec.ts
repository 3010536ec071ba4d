import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { findDataFile, readPrompts, trainingPromptSchema } from './prompt-files';

const prompt = { text: 'Write a haiku.', task: 'writing', source: 'test' };
const line = JSON.stringify(prompt);

let directory: string;
beforeEach(() => (directory = mkdtempSync(join(tmpdir(), 'task-weights-'))));
afterEach(() => rmSync(directory, { recursive: true }));

function readSavedFile(name: string, content: string | Uint8Array): unknown[] {
  writeFileSync(join(directory, name), content);
  return readPrompts(findDataFile(directory, 'train'), trainingPromptSchema);
}

it('reads a compressed file', () => {
  expect(readSavedFile('train.jsonl.gz', gzipSync(line))).toEqual([prompt]);
});

it('accepts a byte order mark, CRLF and blank lines', () => {
  expect(readSavedFile('train.jsonl', `\uFEFF${line}\r\n\r\n${line}\r\n`)).toEqual([prompt, prompt]);
});

it('reports the line and field of an invalid prompt', () => {
  const content = `${line}\n${JSON.stringify({ ...prompt, task: 'poetry' })}`;
  expect(() => readSavedFile('train.jsonl', content)).toThrow('train.jsonl, line 2: task:');
});

it('rejects an empty file', () => {
  expect(() => readSavedFile('train.jsonl', '\n')).toThrow('contains no prompts');
});

it('reports which files a data directory must contain', () => {
  expect(() => findDataFile(directory, 'test')).toThrow('expected test.jsonl.gz or test.jsonl');
});
