/** Parsers for the options of the commands that compare models. */
import { gatewayUrl } from '@secagg/gateway-client';
import { UsageError } from '../../base/output';
import { parseText, positive, rejectValue } from '../../base/parse';
import { withRole } from '../../base/parameter-roles';

export const dollars = (text: string): number => positive(text.replace(/^\s*\$/, ''));

/** The value is split later, because a column's name can contain a comma. */
export const parseColumns = (text: string): string[] => [text];

/** Accepts a fraction or a percentage. */
export const shareUpTo = (max: number) => (text: string) => {
  const [, digits, percent] = /^\s*(\d*\.?\d+)\s*(%?)\s*$/.exec(text) ?? [];
  const share = Number(digits) / (percent ? 100 : 1);
  return share <= max ? share : rejectValue(`a share from 0 to ${max}, such as 0.05 or 5%`);
};

/** Avoids Commander's error type, which would print the URL and any password in it. */
export const parseGatewayUrl = withRole('destination', (text: string): string => {
  const { data, error } = gatewayUrl.safeParse(text.trim());
  if (error) throw new UsageError(`invalid gateway URL: ${error.issues[0].message}`);
  return parseText(data);
});
