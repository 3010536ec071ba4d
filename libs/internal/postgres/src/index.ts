export { adviseOnPassword, disablesTls, isAuthenticationFailure, listNotices } from './advice';
export { type ClientOptions, PostgresClient } from './client';
export { checkDatabaseUrl, type DatabaseUrl, ENCODING_ADVICE, parseDatabaseUrl } from './database-url';
export { CREATE_DATABASE, describeUnsuitableEncoding } from './encoding';
