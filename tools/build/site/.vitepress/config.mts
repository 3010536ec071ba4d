/**
 * The site uses the repository's Markdown files unchanged, so links work in both places. A dead link fails the build.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitepress';
import { renderSteps } from './sequence-diagram.mts';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
const records = readdirSync(`${root}/docs/adr`).filter((name) => name !== 'README.md');
const decisions = ['README.md', ...records.sort()];
const libraries = readdirSync(`${root}/libs`)
  .map((name) => `libs/${name}/README`)
  .filter((path) => existsSync(`${root}/${path}.md`));

const readTitle = (path: string): string => /^# (.*)$/m.exec(readFileSync(`${root}/${path}.md`, 'utf8'))?.[1] ?? path;
/** Page titles by file name. */
const titles = new Map(
  ['.', 'docs', 'docs/operations'].flatMap((directory) =>
    readdirSync(`${root}/${directory}`)
      .filter((name) => name.endsWith('.md'))
      .map((name) => [name, readTitle(`${directory}/${name.slice(0, -'.md'.length)}`)] as const),
  ),
);
const page = (path: string, text = readTitle(path)) => ({ text, link: `/${path}` });
const group = (text: string, ...pages: (string | ReturnType<typeof page>)[]) => ({
  text,
  collapsed: false,
  items: pages.map((item) => (typeof item === 'string' ? page(item) : item)),
});

/** TypeDoc generates these pages. The `target` makes the link bypass VitePress's client-side router. */
const libraryReference = { text: 'Library reference', link: '/reference/index.html', target: '_self' };

export default defineConfig({
  title: 'Secagg',
  description:
    'LLM gateways learn which model works best for each task, using secure aggregation and differential privacy',
  srcDir: 'pages',
  outDir: '../../../dist/docs',
  cacheDir: 'node_modules/.cache/vitepress',
  rewrites: { 'README.md': 'index.md' },
  cleanUrls: false,
  markdown: {
    // Do not parse text such as `<hash>` as an HTML element.
    html: false,
    // Do not parse text such as `{a, b}` at the end of a line or table cell as HTML attributes.
    attrs: { disable: true },
    config(markdown) {
      markdown.core.ruler.before('normalize', 'comments', (state) => {
        state.src = state.src.replace(/^<!--.*-->$/gm, '');
      });
      // If a link's text is a file name, show the page title instead.
      markdown.core.ruler.push('titles', (state) => {
        for (const { children } of state.tokens)
          children?.forEach((token, index) => {
            if (token.type !== 'text' || children[index - 1]?.type !== 'link_open') return;
            token.content = titles.get(token.content.slice(token.content.lastIndexOf('/') + 1)) ?? token.content;
          });
      });
      const fence = markdown.renderer.rules.fence;
      markdown.renderer.rules.fence = (tokens, index, ...rest) =>
        tokens[index].info === 'mermaid' ? renderSteps(tokens[index].content) : (fence?.(tokens, index, ...rest) ?? '');
    },
  },
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    sidebar: [
      group('What and why', { text: 'Secagg', link: '/' }, 'docs/value', 'docs/comparison'),
      group('Try it', 'docs/fleet', 'docs/deploy'),
      group('Concepts', 'docs/concepts', 'docs/priors', 'docs/priors-model', 'docs/accuracy'),
      group(
        'Connect your gateway',
        'docs/connect-your-router',
        'docs/litellm',
        'docs/embedding',
        'docs/routing',
        'docs/savings',
      ),
      group(
        'Operate',
        ...['set-up', 'rounds', 'change-a-fleet', 'input-proofs', 'configuration', 'files', 'postgresql'].map(
          (name) => `docs/operations/${name}`,
        ),
        'docs/dashboard',
        'docs/operations/monitoring',
        'docs/alerts',
        ...['troubleshooting', 'backups'].map((name) => `docs/operations/${name}`),
        'docs/scaling',
        'docs/cohorts',
        'docs/vectors',
        'docs/cli',
      ),
      group(
        'Security and privacy',
        'docs/privacy',
        'docs/privacy-analysis',
        'docs/threat-model',
        'docs/attacks',
        'docs/malicious-routers',
        'docs/verified-inputs',
        'docs/rlwe',
        'SECURITY',
      ),
      group('Libraries', 'examples/README', ...libraries),
      group('API', 'docs/api', libraryReference, 'docs/protocol'),
      group('Contribute', 'CONTRIBUTING', 'docs/architecture', 'docs/data-model', 'docs/testing', 'CHANGELOG'),
      {
        text: 'Decisions',
        collapsed: true,
        items: decisions.map((name) => page(`docs/adr/${name.replace('.md', '')}`)),
      },
    ],
  },
});
