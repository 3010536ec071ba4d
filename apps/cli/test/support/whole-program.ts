/** Builds every command synchronously, for specs that derive their cases from them. loading.spec.ts checks the list. */
import { type Command } from 'commander';
import { type Output } from '../../src/base/output';
import { auditCommand } from '../../src/commands/audit';
import { backupCommand, restoreCommand } from '../../src/commands/backup';
import { budgetCommand } from '../../src/commands/budget';
import { checkSourceCommand } from '../../src/commands/check-source';
import { clusterCommand } from '../../src/commands/cluster';
import { completionCommand } from '../../src/commands/completion';
import { decisionCommand } from '../../src/commands/decision';
import { doctorCommand } from '../../src/commands/doctor';
import { epochCommand } from '../../src/commands/epoch';
import { evidenceCommand } from '../../src/commands/evidence';
import { compareCommand } from '../../src/commands/features/compare';
import { priorsCommand } from '../../src/commands/features/priors';
import { startCommand } from '../../src/commands/features/start';
import { unwatchCommand, watchCommand } from '../../src/commands/features/watch';
import { fleetCommand } from '../../src/commands/fleet';
import { createRoot } from '../../src/commands/help';
import { identityCommand } from '../../src/commands/identity';
import { joinCommand } from '../../src/commands/join';
import { litellmCommand } from '../../src/commands/litellm';
import { loginCommand } from '../../src/commands/login';
import { namesCommand } from '../../src/commands/names';
import { sendCommand } from '../../src/commands/send';
import { previewCommand } from '../../src/commands/preview';
import { privacyCommand } from '../../src/commands/privacy';
import { roundCommand } from '../../src/commands/round';
import { routersCommand } from '../../src/commands/routers';
import { serviceCommand } from '../../src/commands/service';
import { settingsCommand } from '../../src/commands/settings';
import { statusCommand } from '../../src/commands/status';
import { totalCommand } from '../../src/commands/total';
import { assembleProgram } from '../../src/program';

export function createProgram(output: Output): Command {
  const program = createRoot();
  const commands = [
    auditCommand,
    backupCommand,
    budgetCommand,
    checkSourceCommand,
    clusterCommand,
    decisionCommand,
    doctorCommand,
    epochCommand,
    evidenceCommand,
    fleetCommand,
    identityCommand,
    joinCommand,
    litellmCommand,
    loginCommand,
    namesCommand,
    sendCommand,
    previewCommand,
    privacyCommand,
    restoreCommand,
    roundCommand,
    routersCommand,
    serviceCommand,
    settingsCommand,
    statusCommand,
    totalCommand,
    compareCommand,
    priorsCommand,
    startCommand,
    unwatchCommand,
    watchCommand,
  ].map((create) => create());
  return assembleProgram(program, output, [...commands, completionCommand(program)]);
}
