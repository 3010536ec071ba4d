export { Database, DatabaseInUse, type Migration, type SqlValue, whenUnlocked } from './database';
export { StoredJournal } from './stored-journal';
