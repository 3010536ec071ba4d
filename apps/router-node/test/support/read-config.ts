import { type Environment, readSettings } from '@secagg/host/settings/read-settings';
import { type Config, configSchema } from '../../src/config';

export const readConfig = (environment: Environment): Config => readSettings(configSchema, environment).config;
