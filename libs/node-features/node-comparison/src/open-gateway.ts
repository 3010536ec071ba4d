/** Connects to the gateway that the node's settings name. */
import { GatewayClient, type GatewayOptions, parseGatewayKey, readPriceFile } from '@secagg/gateway-client';
import { readKeyText } from '@secagg/host/key-file';
import { settingName } from '@secagg/host/settings/setting';
import { type ComparisonSettings, type EnabledSettings, type SharingSettings } from './settings';

/** @throws HostFault if the file is unusable */
export function readGatewayKey(config: ComparisonSettings, name: 'compareKeyFile' | 'shareKeyFile'): string {
  const setting = settingName(name);
  return parseGatewayKey(readKeyText(setting, config[name]!, config.groupAccess), setting);
}

/** @throws HostFault if the price file is unusable */
export function openGateway(
  { compareGatewayUrl: url, comparePricesFile: pricesFile, compareJudge }: EnabledSettings | SharingSettings,
  models: readonly string[],
  options: Omit<GatewayOptions, 'url' | 'prices'>,
): GatewayClient {
  const prices = pricesFile === undefined ? undefined : readPriceFile(pricesFile, [compareJudge, ...models]);
  return new GatewayClient({ ...options, url, prices });
}
