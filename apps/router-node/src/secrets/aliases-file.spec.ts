import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readAliases } from './key-files';

const directory = mkdtempSync(join(tmpdir(), 'secagg-aliases-'));
afterAll(() => rmSync(directory, { recursive: true }));

function read(text: string, encoding: BufferEncoding = 'utf8') {
  const path = join(directory, 'aliases.json');
  writeFileSync(path, text, encoding);
  return readAliases(path);
}

describe('the aliases file', () => {
  const accented = '{ "tasks": { "Rédaction": "writing" } }';

  it('accepts UTF-8 with a byte order mark', () => {
    expect(read(`\uFEFF${accented}`).tasks).toEqual({ Rédaction: 'writing' });
  });

  it('rejects Windows-1252', () => {
    expect(() => read(accented, 'latin1')).toThrow('is not saved as UTF-8 (invalid byte at line 1)');
  });

  it('rejects a section that occurs twice', () => {
    expect(() => read('{ "models": { "a": "b" },\n"models": { "c": "d" } }')).toThrow(
      /"models" twice.*line 2, column 1/,
    );
  });

  it.each([
    ['models', 'gpt-4o '],
    ['models', '\u200Bgpt-4o'],
    ['tasks', 'code:review'],
    ['tasks', 'a\nb'],
  ])('rejects an alias in %s with the target %j', (section, target) => {
    expect(() => read(JSON.stringify({ [section]: { x: target } }))).toThrow(
      new RegExp(`invalid target .*\\(${section}\\.x\\)`),
    );
  });

  it('names the section that a flat file lacks', () => {
    expect(() => read('{ "fast": "gpt-4o-mini" }')).toThrow(/"fast".*put the rules under "models".*\}$/);
  });

  it('accepts a colon in the target of a model', () => {
    expect(read('{ "models": { "ollama/*": "*:latest" } }').models).toEqual({ 'ollama/*': '*:latest' });
  });
});
