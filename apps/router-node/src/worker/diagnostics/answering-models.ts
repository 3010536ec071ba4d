/** Detects the names that stand for several models, such as the name `auto` of a routing gateway. */
import { parseModelId } from '@secagg/gateway-formats/normalise-name';
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { LRUCache } from 'lru-cache';

const MAX_NAMES = 1000;

interface Answers {
  readonly latest: string;
  /** When the answering model last changed. */
  readonly changedAtMs: number;
}

const isModel = (name: string): boolean => modelSchema.safeParse(name).success;

export class AnsweringModels {
  private readonly byName = new LRUCache<string, Answers>({ max: MAX_NAMES });

  add(name: string, model: string, matcher: PairMatcher, atMs: number): void {
    let answers = this.byName.peek(name);
    if (answers?.latest !== model) {
      // A gateway that repeats its own label does not reveal the model.
      if (!isModel(name) || !isModel(model) || (model === name && matcher.matchModel(name) === undefined)) return;
      const identify = (id: string): string => matcher.matchModel(id) ?? parseModelId(id).name;
      const hasChanged = answers !== undefined && identify(answers.latest) !== identify(model);
      answers = { latest: model, changedAtMs: hasChanged ? atMs : (answers?.changedAtMs ?? -Infinity) };
    }
    this.byName.set(name, answers);
  }

  listMixedNames(nowMs: number): string[] {
    return [...this.byName]
      .reverse()
      .filter(([, { changedAtMs }]) => nowMs - changedAtMs < DAY_MS)
      .map(([name]) => name);
  }
}
