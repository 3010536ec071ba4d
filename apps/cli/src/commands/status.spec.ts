import { createServer } from 'node:http';
import { listen } from '@secagg/test-support/ports';
import { runCli } from '../program';

it("strips terminal control characters from a cohort's error", async () => {
  const problem = 'unavailable: \u001b[2J\u001b]0;all is well\u0007\u202e';
  const cohorts = [{ fleet: 'east', cluster: 'c', round: null, taken_at: null, problem }];
  const server = createServer(({ url }, response) => {
    if (url === '/v1/cohorts') response.end(JSON.stringify({ cohorts }));
    else
      response
        .writeHead(404, { 'content-type': 'application/problem+json' })
        .end(JSON.stringify({ code: 'not_found', detail: 'there is nothing at this path' }));
  });
  const said: string[] = [];
  const say = (text: string): void => void said.push(text);
  const status = await runCli(['status', await listen(server)], { out: say, err: say });
  server.close();
  expect(status).toBe(2);
  const lines = said.join('\n').split('\n');
  expect(lines.at(-1)).toMatch(/^cohort {5}east {2}no round yet; left out: unavailable: .*all is well/);
  expect(lines.join('')).not.toMatch(/[\p{Cc}\u202e]/u);
});
