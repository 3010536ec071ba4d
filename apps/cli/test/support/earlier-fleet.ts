/** Provides the fleet directories that release 0.18.0 has written, which later releases can no longer create. */
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { readManifest, unpackFleet } from '@secagg/testbed/stored-fleets/archive';

const ARCHIVE = 'fleet-directories';

/**
 * Unpacks a directory, and sets the clock to the time at which it was written, because its documents expire.
 * @param history the options of `fleet init acme` other than `--coordinator`, followed by the later commands
 * @throws Error if no clock is installed, or if the archive has no directory with this history
 */
export async function unpackEarlierFleet(
  path: string,
  history: readonly string[],
  url?: string,
  clock: ShiftedClock | undefined = ShiftedClock.current,
): Promise<void> {
  if (!clock) throw new Error('an earlier fleet needs a shifted clock; call useShiftedClock() in the spec');
  const { port } = new URL(url ?? (await claimUnreachableUrl()));
  unpackFleet(ARCHIVE, path, Number(port), history.join('; '));
  clock.advance(readManifest(ARCHIVE).timeMs - clock.nowMs);
}

/** Installs a new clock for each test of the enclosing block. */
export function useShiftedClock(): void {
  beforeEach(() => void ShiftedClock.install());
  afterEach(() => ShiftedClock.current?.uninstall());
}
