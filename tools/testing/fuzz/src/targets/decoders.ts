/** Targets for every decoder in libs/schema. Any accepted input must re-encode to the same bytes. */
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type Message } from '@secagg/schema';
import { mutateMessage } from '../mutate/message';
import { getMessages, type Fixture } from '../fixture';
import * as messageModules from './message-modules';
import { type Target, Violation } from './target';

export const isMessage = (value: unknown): value is Message<unknown> =>
  typeof value === 'object' && value !== null && 'maxBytes' in value && 'decode' in value && 'type' in value;

export const allMessages = (): Message<unknown>[] => Object.values<unknown>(messageModules).filter(isMessage);

export function decoderTargets(fixture: Fixture): Target[] {
  const everything = [...fixture.messages.values()].flat().filter((bytes) => bytes.length < 4096);
  return allMessages().map((message) => {
    const seeds = getMessages(fixture, message.type);
    if (seeds.length === 0)
      throw new Error(`no seed message of type ${message.type}; record one in the fuzzer's fixture`);
    return {
      name: `decode ${message.type}`,
      weight: 2,
      make: (draw) => mutateMessage(draw.pick(seeds), draw, everything),
      run: (input) => {
        const value = message.decode(input);
        message.view(input);
        if (!sameBytes(message.encode(value), input))
          throw new Violation(`${message.type} is accepted in more than one encoding`);
      },
    };
  });
}
