/** Shows how to connect a gateway, and which model names the fleet counts. */
import { type RouterNodeStatus } from '@secagg/client';
import { formatCount } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { Command, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { type JSX } from 'preact';

/** A longer list is folded, so that it does not push the steps off the screen. */
const MAX_UNFOLDED_MODELS = 20;

type Guide = NonNullable<RouterNodeStatus['connection']>;

export const ConnectionPanel = ({ guide: { notes, steps, models } }: { guide: Guide }): JSX.Element => (
  <Panel id="connection" title="Connect your gateway">
    {steps.map(({ heading, commands }) => (
      <div key={heading} class="fact">
        <p>{heading}</p>
        {commands.map((command) => (
          <Command key={command}>{command}</Command>
        ))}
      </div>
    ))}
    {notes.map((note) => (
      <p key={note} class="fact">
        {renderInlineCode(note)}
      </p>
    ))}
    {models ? <Models models={models} /> : <p>The fleet's models appear here once the node has its policy.</p>}
  </Panel>
);

const Models = ({ models }: { models: readonly string[] }): JSX.Element => (
  <details open={models.length <= MAX_UNFOLDED_MODELS}>
    <summary>Model names that the fleet counts ({formatCount(models.length)})</summary>
    <ul class="model-names">
      {models.map((model) => (
        <li key={model}>
          <code>{model}</code>
        </li>
      ))}
    </ul>
  </details>
);
