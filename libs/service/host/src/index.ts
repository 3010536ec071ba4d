export { collectGarbage, collectRegularly } from './collect-garbage';
export { closeAll, type Loop, loops, type Part, registration } from './parts';
export { Polls } from './polls';
export { tolerateClosedOutput } from './closed-output';
export { type OnSignal, runConfigCheck, runService } from './run-service';
export type { ServiceHandle, ServiceOptions, Settings } from './service-types';
export {
  type HostOptions,
  type OpenedService,
  readServiceSettings,
  type ServiceContext,
  ProcessContext,
  splitSettings,
  startService,
} from './start-service';
export {
  type ExitCode,
  describeFileError,
  describeSystemError,
  exitCodes,
  Faults,
  FileTooLargeError,
  getErrorMessage,
  HostFault,
  isDiskFault,
  readStoredState,
  toHostFault,
  toStartupFault,
} from './faults';
export { describeDeniedAccess } from './file-owner';
export { toFleetCondition } from './fleet-conditions';
export { enableFailpoints, failpoint, type Failpoint } from './failpoint';
export {
  createStoreKey,
  endStoreKeyChange,
  type IdentityFile,
  isSealedKey,
  nextIdentityFile,
  previousStoreKeyFile,
  promoteNextIdentity,
  readIdentityFile,
  readOwnKeys,
  readStoreKey,
  replaceKeyFile,
  STANDALONE_ID,
  type StoreKey,
  systemRandom,
  takeStoreKey,
  wipeStoreKey,
  writeNextIdentity,
} from './identity-file';
export {
  createDataDirectory,
  ensurePrivateDatabase,
  isSystemdCredential,
  readKeyFile,
  readKeyText,
  readTokenFile,
  tokenText,
} from './key-file';
export { type DatabaseRecord, findMachineRoot, readDatabaseRecord, recordDatabase } from './database-record';
export { findVolumeNode, type VolumeNode } from './node-volume';
export { readServiceState, writeServiceState } from './backups/backup-service';
export { backupFailed, backupOverdue, databaseReplaced } from './backups/backup-conditions';
export {
  type DatabaseIdentity,
  formatBackupName,
  IDENTITY_ROW,
  listBackups,
  listLastBackupsOfOthers,
  listLostBackups,
  parseBackupName,
} from './backups/backup-files';
export {
  BACKUP_DIRECTORY,
  type BackupTimer,
  hasBackupFailed,
  isBackupTimerEnabled,
  readBackupTimer,
} from './backups/backup-timer';
export {
  createDirectories,
  fillAtomically,
  fillAtomicallyAsync,
  findOwnerToCopy,
  renameDurably,
  renameFile,
  replaceAtomically,
  syncPath,
  writeAtomically,
} from './disk';
export { createTermsRecord, locateGuarantee, locateTermsRecord, readAcceptedTerms } from './accepted-terms';
export { hadSampledRounds } from './sampled-clusters';
export { getLedgerMarkerPath, readLedgerMarker, writeLedgerMarker } from './ledger-marker';
export { MAX_FILE_BYTES, readLimitedFile, readLimitedInput, readOpenFile } from './limited-read';
export { createLoginCode, LOGIN_CODE_BYTES, verifyLoginCode } from './login-code';
export { failureFields, FreshnessLog, JOINING_MS, logRejection, ReadinessLog } from './logs';
export { escapeControls } from './terminal-log';
export {
  checkStoredAuthority,
  hashToken,
  type LoginEntry,
  loginLine,
  type LoginRole,
  loginRoles,
  parseLogins,
  readCertificates,
  readLogins,
  readPublicFile,
  readPublicKey,
  cacheUntilChanged,
  createCertificateReader,
  createLoginReader,
  fileVersion,
} from './public-files';
export { isLoopbackHost } from './loopback';
export {
  generateMonitorToken,
  locateMonitorToken,
  MONITOR_TOKEN_FILE,
  type MonitorSettings,
  readMonitorToken,
} from './monitor/monitor-token';
export { RejectedScrapes } from './monitor/rejected-scrapes';
export { count, hostNames, listenHost, path, processFields, settingName, toVariableName } from './settings/setting';
export {
  commonVariables,
  ConfigError,
  type Environment,
  previewSettings,
  readSettings,
  settingRows,
  type OtherVariable,
} from './settings/read-settings';
export { describeRemovedUsage, findRemovedOption } from './settings/retired';
export { decodeTextFile, MAX_FILE_DEPTH, parseJsonFile, parseStrictJson, quoteJsonKey } from './settings/text-file';
export {
  expandHome,
  formatSuggestion,
  InvalidValueError,
  lookAlike,
  plainText,
  rejectLongDashes,
  splitList,
} from './settings/text-value';
export { readCoordinatorTrust } from './installed-ca';
export { encodeFleetCommands, type FleetCommands, readFleetCommands } from './fleet-commands';
export {
  buildGatewayLines,
  formatHookVariables,
  type GatewayAccess,
  type GatewayLines,
  getGatewayUrl,
  INSTALLED_NODE_DIRECTORY,
  listGatewaySteps,
  usesGatewayLines,
} from './gateway-lines';
export { getInstalledCommand } from './installed-command';
export {
  detectShell,
  formatPrintFile,
  formatSetVariable,
  formatWithVariable,
  type Shell,
  shellQuote,
} from './shell-quote';
export { BackgroundTasks } from './tasks/background-tasks';
export type { Task } from './tasks/task-conditions';
export { deserializeError, type SerializedError, serializeError } from './threads/errors';
export { type JobOptions, Jobs, type Step, type Urgency } from './threads/jobs';
export { serveStore, startStoreThread, type ThreadHost } from './threads/store-thread';
export { startTraces, type Traces } from './traces';
export type { OptionsOf, TypedCommand, TypedOption } from './typed-command';
export { decodeText, parseJson, parseJsonBody } from './json-text';
export { CONTACT_CONDITIONS, RAISE_VERSIONS } from './contact-conditions';
export { contactProblem, isTlsCode } from './contact-problem';
export {
  buildPath,
  isSelfSigned,
  listDefaultAuthorities,
  parseCertificates,
  readAuthorities,
} from './tls/certificate-path';
export { fetchServedChain, findSiteAddress, INSTALLED_CA, NGINX_SITE, type SiteAddress } from './tls/served-chain';
export { checkSite } from './tls/site-check';
export { findMissingSiteFile } from './tls/site-files';
export { describeExpiry, tlsFileMissing, tlsUnchecked } from './tls/tls-conditions';
export { checkExpiries, getExpiry, listExpiries, ReceivedCertificates, type TlsExpiry } from './tls/tls-expiry';
export { limitYoungGeneration } from './young-generation';
