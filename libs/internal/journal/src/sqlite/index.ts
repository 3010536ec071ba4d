export { Database, DatabaseInUse, type Migration, type SqlValue } from './database';
export { loadSqlite, openSqlite } from './driver';
export { whenUnlocked } from './locks';
export { StoredJournal } from './stored-journal';
