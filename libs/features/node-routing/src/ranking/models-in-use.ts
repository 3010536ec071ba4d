import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { settingName } from '@secagg/host';
import { type Warning, WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { type RoutingHost } from '../host';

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

  check(): Warning[] {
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
    const more = missing.length > MODELS_SHOWN ? ` and ${missing.length - MODELS_SHOWN} more` : '';
    return [
      {
        code: 'model_not_in_catalogue',
        detail:
          "the fleet's results do not apply to these models, because its catalogue lacks them: " +
          `${shown.join(', ')}${more}`,
        action: `if the fleet uses another name for a model, map the name in ${settingName('aliasesFile')}`,
      },
    ];
  }
}
