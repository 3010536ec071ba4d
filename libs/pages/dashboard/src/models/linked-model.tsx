/** Shows the history of an open model–task pair that has no row in the table, such as one that is no longer used. */
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { type JSX } from 'preact';
import { changeView } from '../view/current-view';
import { type DetailsProps, ModelDetails } from './model-details';

/** The services reject any other pair. Importing their schema would add zod to the pages. */
const ROW_KEY = /^(?=.{2,200}$)[^\p{Cc}\u202a-\u202e\u2066-\u2069]+:[^:\p{Cc}\u202a-\u202e\u2066-\u2069]*$/u;

interface Props extends Pick<DetailsProps, 'signalPath' | 'version' | 'report'> {
  readonly rowKey: string;
}

export function LinkedModel({ rowKey, ...source }: Props): JSX.Element | null {
  if (!ROW_KEY.test(rowKey)) return null;
  const { model, task } = splitKey(rowKey);
  return (
    <div class="linked-model">
      <p>
        The selected model <strong>{model}</strong> has no row{' '}
        {task ? `for the task ${task}` : 'for all tasks together'} in this period.{' '}
        <button type="button" class="quiet" onClick={() => changeView({ open: undefined })}>
          Close
        </button>
      </p>
      {task ? <ModelDetails row={{ name: model, task, series: NO_SERIES }} isGrouped={false} {...source} /> : null}
    </div>
  );
}

const NO_SERIES: DetailsProps['row']['series'] = [];
