/** Follows the output of a fleet's processes, which is cheaper than polling each of them after every step. */
import { EXPIRY_WARNING } from '../../../apps/cli/src/authority/maintainer/loop';

export type Step = 'prepared' | 'sent' | 'verified';
/** The latest round in which a node has completed each step. */
type Progress = Record<Step, number>;

/** A line of a service, or of the maintainer. */
interface Line {
  readonly level?: number;
  readonly msg?: string;
  readonly round?: number;
  readonly event?: string;
  readonly warning?: string;
}

const INFO_LEVEL = 30;
const RESTART_WARNING = /"reasons":\["coordinator_unreachable"\]|restored from a backup/;
const STEPS: Readonly<Record<string, Step>> = {
  'contribution prepared': 'prepared',
  'contribution acknowledged': 'sent',
  'round verified': 'verified',
  'round settled by its attested outcome': 'verified',
};

function parseLine(text: string): Line {
  try {
    return JSON.parse(text) as Line;
  } catch {
    return { warning: text };
  }
}

export class ServiceLog {
  /** Every warning, error and line that is not JSON, apart from the notice with which the maintainer starts. */
  readonly warnings: string[] = [];
  readonly maintainerEvents: string[] = [];
  /** While this is set, nodes may report that they cannot reach the coordinator, and it may report a restore. */
  isCoordinatorRestarting = false;
  private readonly progress = new Map<string, Progress>();

  constructor(private readonly getDay: () => number) {}

  record(service: string, text: string): void {
    const { level, msg = '', round = 0, event, warning } = parseLine(text);
    const step = STEPS[msg];
    if (step) this.getProgress(service)[step] = round;
    if (service === 'maintainer' && event) return void this.maintainerEvents.push(event);
    if (level === INFO_LEVEL || warning === EXPIRY_WARNING) return;
    if (this.isCoordinatorRestarting && RESTART_WARNING.test(text)) return;
    this.warnings.push(`${service} on day ${this.getDay().toFixed(2)}: ${text}`);
  }

  getProgress(node: string): Progress {
    const progress = this.progress.get(node) ?? { prepared: 0, sent: 0, verified: 0 };
    this.progress.set(node, progress);
    return progress;
  }
}
