/**
 * The site uses the repository's Markdown files unchanged, so links work in both places. A dead link fails the build.
 */
import { defineConfig } from 'vitepress';
import { libraryPages, listPages, readText, readTitle } from './pages.mts';
import { renderSteps } from './sequence-diagram.mts';

const group = (text: string, pages: string[], collapsed = false) => ({
  text,
  collapsed,
  items: pages.map((path) => ({ text: readTitle(path), link: path === 'README.md' ? '/' : `/${path}` })),
});

/** TypeDoc generates these pages. The `target` makes the link bypass VitePress's client-side router. */
const libraryReference = { text: 'Library reference', link: '/reference/index.html', target: '_self' };

export default defineConfig({
  title: 'Secagg',
  description: JSON.parse(readText('package.json')).description,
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
      const fence = markdown.renderer.rules.fence;
      markdown.renderer.rules.fence = (tokens, index, ...rest) =>
        tokens[index].info === 'mermaid' ? renderSteps(tokens[index].content) : (fence?.(tokens, index, ...rest) ?? '');
    },
  },
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    sidebar: [
      group('Guide', ['README.md', ...listPages('docs/guide')]),
      group('Reference', listPages('docs/reference'), true),
      group('Libraries', ['examples/README.md', ...libraryPages, 'libs/features/README.md'], true),
      group('Design', listPages('docs/design'), true),
      group('Decisions', listPages('docs/design/adr'), true),
      group('Project', ['CONTRIBUTING.md', 'SECURITY.md', 'CHANGELOG.md']),
      libraryReference,
    ],
  },
});
