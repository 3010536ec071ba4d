/** The entry point that `secagg restore --postgres` loads from the coordinator's build, which has the migrations. */
export { importBackup } from './replicas/import-backup';
