/** Shows whether the fleet's scores agree with the gateway's own, and how routing uses them. */
import { type RouterNodeStatus } from '@secagg/client';
import { formatCount } from '@secagg/dashboard/parts/format';
import { Panel, Status, type Tone } from '@secagg/dashboard/parts/panel.tsx';

type Advice = NonNullable<RouterNodeStatus['fleet_advice']>;

const VERDICTS: Record<Advice['verdict'], { readonly tone: Tone; readonly label: string; readonly text: string }> = {
  agrees: { tone: 'good', label: 'Agrees', text: "The fleet's scores predict this gateway's own scores." },
  disagrees: { tone: 'due', label: 'Disagrees', text: "The fleet's scores contradict this gateway's own scores." },
  unverified: { tone: 'quiet', label: 'Unverified', text: 'There are too few scores to confirm or refute the fleet.' },
  no_scores: { tone: 'quiet', label: 'No advice', text: "The fleet's rounds contain no scores above their noise." },
  no_rounds: { tone: 'quiet', label: 'No advice', text: 'This node has not verified a round yet.' },
};

const MODES: Record<Advice['mode'], string> = {
  verify: "routing follows the fleet only to models that this gateway's own scores do not contradict.",
  follow: "routing follows the fleet without a veto, so another member's false scores can mislead it.",
};

export function AdvicePanel({ advice }: { advice: Advice }) {
  const { mode, verdict, own_scores: own, fleet_scores: fleet, weight } = advice;
  const { tone, label, text } = VERDICTS[verdict];
  return (
    <Panel id="advice" title="The fleet's advice" aside={<Status tone={tone}>{label}</Status>}>
      <p class="fact">
        {text}
        {own === null || weight === null || verdict === 'unverified'
          ? ''
          : ` This gateway has ${formatCount(own)} scores. The other members' scores are worth ` +
            `${formatCount(fleet)} after noise, and have a weight of ${Math.round(100 * weight)}%.`}
      </p>
      <p class="note">
        <code>fleetAdvice</code> is <code>{mode}</code>: {MODES[mode]}
      </p>
    </Panel>
  );
}
