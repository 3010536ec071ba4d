/** The commands that bring a fleet of 0.18.0 to the recommended terms. */
import { readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';
import { Fleet } from '../support/fleet';
import { initFleetWithoutOwners } from '../support/membership';
import { type Scenario } from './advice-case';

const NODE = 'router-0';

export const CONVERSION_SCENARIOS: readonly Scenario[] = [
  {
    name: 'a node of an unconverted cluster',
    createFleet: () => new Fleet([NODE]),
    async start(fleet) {
      await initFleetWithoutOwners(fleet, `--nodes ${NODE},b,c,d,e,f`);
      await fleet.startCoordinator();
      await fleet.secagg('join', fleet.url, `@${fleet.directory.at('invitations.txt')}`, '--dir', fleet.at(NODE));
      await fleet.operate('routers approve --all');
      await fleet.startNode(NODE);
    },
    cases: [{ reason: 'cluster_unconverted', node: NODE, commands: ['fleet upgrade'], isFix: true }],
  },
  {
    name: 'a fleet of one owner without quotas',
    createFleet: () => new Fleet([NODE]),
    async start(fleet) {
      await initFleetWithoutOwners(fleet, `--nodes ${NODE},b,c,d,e,f --owners one`);
      await fleet.startCoordinator();
      await fleet.secagg('join', fleet.url, `@${fleet.directory.at('invitations.txt')}`, '--dir', fleet.at(NODE));
      await fleet.operate('routers approve --all');
      writeNodeSettings(fleet.at(NODE), { ...readNodeSettings(fleet.at(NODE)), privacyUnit: 'router' });
      await fleet.startNodes();
    },
    cases: [
      { reason: 'protections_missing', isLocal: true, commands: ['fleet upgrade'], isFix: true },
      {
        reason: 'consent_needed',
        node: NODE,
        commands: ['join'],
        fillIn: (fleet) => ({ URL: fleet.url, DIRECTORY: fleet.at(NODE) }),
        async finish(fleet) {
          await fleet.stopNode(NODE);
          await fleet.startNode(NODE);
        },
        isFix: true,
      },
    ],
  },
];
