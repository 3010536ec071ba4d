/** Lets a test contribute to a round with a short deadline, however long the contributions take. */
import { RoundDriver } from '../../src/rounds/round-driver';

/**
 * Prevents the coordinators in this process from advancing their rounds until `act` has finished. An injected clock
 * cannot do this on PostgreSQL, because replicas follow the database's clock.
 */
export async function holdRounds<T>(act: () => Promise<T>): Promise<T> {
  const advanceRound = jest
    .spyOn(RoundDriver.prototype as unknown as { advanceRound(): Promise<void> }, 'advanceRound')
    .mockResolvedValue();
  try {
    return await act();
  } finally {
    advanceRound.mockRestore();
  }
}
