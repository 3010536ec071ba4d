export { Database, DatabaseInUse, type Migration, type SqlValue, whenUnlocked } from './database';
export { loadSqlite, openSqlite } from './driver';
export { StoredJournal } from './stored-journal';
