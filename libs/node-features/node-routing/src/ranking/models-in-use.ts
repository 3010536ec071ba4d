import { type Condition } from '@secagg/conditions/condition';
import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { formatOmitted } from '@secagg/schema/internal/short-list';
import { type RoutingHost } from '../host';
import { modelNotInCatalogue } from '../conditions';

const MAX_MODELS = 1000;
const MODELS_SHOWN = 3;

/** Compares the models that the gateway has used recently with the catalogue. */
export class ModelsInUse {
  private readonly lastUsedMs = new Map<string, number>();

  constructor(
    private readonly catalogue: Pick<RoutingHost, 'listModels'>,
    private readonly now: () => number,
  ) {}

  /** @param model a name to which the aliases have been applied */
  add(model: string): void {
    if (this.lastUsedMs.size >= MAX_MODELS && !this.lastUsedMs.has(model)) this.lastUsedMs.clear();
    this.lastUsedMs.set(model, this.now());
  }

  check(): Condition[] {
    const listed = this.catalogue.listModels();
    const missing = [...this.lastUsedMs]
      .filter(([model, usedMs]) => !listed.has(model) && this.now() - usedMs < WARNING_TTL_MS)
      .map(([model]) => model);
    if (listed.size === 0 || missing.length === 0) return [];
    const similar = new Map([...listed].map((model) => [normaliseName(model), model]));
    const shown = missing.slice(0, MODELS_SHOWN).map((model) => {
      const match = similar.get(normaliseName(model));
      return match === undefined ? model : `${model} (did you mean ${match}?)`;
    });
    return [modelNotInCatalogue({ models: shown.join(', ') + formatOmitted(missing.length - shown.length) })];
  }
}
