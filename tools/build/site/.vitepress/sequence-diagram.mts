/** Renders a Mermaid sequence diagram as a list of messages, which avoids a 3 MB rendering library. */

const escapeHtml = (text: string): string =>
  text.replace(/[&<>]/g, (sign) => ({ '&': '&amp;', '<': '&lt;', '>': '&gt;' })[sign] ?? sign);

export function renderSteps(diagram: string): string {
  const names = new Map([...diagram.matchAll(/participant (\w+) as (.+)/g)].map(([, id, name]) => [id, name]));
  const steps = [...diagram.matchAll(/^\s*(\w+)--?>>(\w+): (.+)$/gm)].map(([, from, to, text]) => {
    const way = from === to ? names.get(from) : `${names.get(from)} → ${names.get(to)}`;
    return `<li><strong>${escapeHtml(way ?? '')}</strong>: ${escapeHtml(text.replace(/^\d+ /, ''))}</li>`;
  });
  return `<ol>${steps.join('')}</ol>`;
}
