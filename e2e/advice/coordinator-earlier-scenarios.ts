/** The coordinator's advice for fleets that lack the recommended terms. */
import { rmSync } from 'node:fs';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';
import { initFleetWithoutOwners } from '../support/membership';
import { listDue, type Scenario } from './advice-case';
import { changePlan, SHORT_POLLS } from './coordinator-scenarios';

const TWO_NODES = '--cluster eu --min-participants 2 --candidates a --committee 1 --threshold 1 --assumed-colluders 0';

/** Lets a round wait for the report of a member that has lost its seat's secrets. */
async function loseSeat(fleet: Fleet): Promise<void> {
  await fleet.stopNode('a');
  for (const suffix of ['', '-wal', '-shm']) rmSync(fleet.at('a', 'data', `committee.db${suffix}`), { force: true });
  await fleet.startNodes(SHORT_POLLS);
  const round = await fleet.startRound('--max-participants 2');
  await round.send(fleet.ids.map((id) => fleet.node(id).client));
  await eventually('the round to close', async () => {
    const status = await fleet.client.roundStatus(fleet.cluster, round.number);
    return status?.phase !== 'collecting';
  });
  // The coordinator notices the missing report when it assesses the committee, and is certain 30 seconds later.
  await listDue(fleet);
  fleet.clock.advance(31_000);
}

export const EARLIER_FLEET_SCENARIOS: readonly Scenario[] = [
  {
    name: 'the coordinator of a fleet without periods',
    createFleet: () => new Fleet(['a', 'b']),
    start: async (fleet) => {
      await fleet.initialise({ policy: `${TWO_NODES} --owners one --dev --models m,n --tasks chat` });
      fleet.configure({}, { autoEpochs: false, timings: { proposalTimeoutMs: 300_000 } });
      await fleet.startCoordinator();
      await fleet.enrol();
      await fleet.startNodes(SHORT_POLLS);
      await fleet.operate('epoch start');
    },
    cases: [
      {
        reason: 'members_idle',
        commands: ['epoch start'],
        cause: async (fleet) => {
          await changePlan(fleet, { trigger: { kind: 'manual' } });
          await loseSeat(fleet);
        },
        isFix: true,
      },
      {
        reason: 'no_periods',
        commands: ['fleet upgrade'],
        addOptions: () => ['--min-routers-per-pair', '1', '--readers', 'anyone'],
        isFix: true,
      },
      {
        reason: 'schedule',
        commands: ['privacy plan'],
        cause: async (fleet) => {
          for (const id of fleet.ids) await fleet.stopNode(id);
          await changePlan(fleet, { trigger: { kind: 'interval', everyMs: 60_000 } });
        },
        isFix: false,
      },
      {
        reason: 'not_planned',
        commands: ['cluster apply'],
        cause: async (fleet) => {
          await fleet.operate('fleet policy --cluster eu --members a,b');
          await fleet.operate('fleet policy --cluster us --min-participants 2 --unit router --readers anyone');
          await fleet.operate('fleet publish');
        },
        isFix: false,
      },
    ],
  },
  {
    name: 'the coordinator of an unconverted cluster',
    createFleet: () => new Fleet([]),
    start: async (fleet) => {
      await initFleetWithoutOwners(fleet, '--nodes a,b,c,d,e,f');
      await fleet.startCoordinator();
    },
    cases: [{ reason: 'cluster_unconverted', commands: ['fleet upgrade'], isFix: true }],
  },
  {
    name: 'the coordinator of a vector cluster',
    createFleet: () => new Fleet(['a', 'b']),
    start: (fleet) => fleet.start({ policy: `${TWO_NODES} --vector-length 4 --l2-bound 1 --max-participants 2` }),
    cases: [
      {
        reason: 'schedule_finished',
        commands: ['cluster set-vector'],
        cause: async (fleet) => {
          await fleet.operate('cluster set-vector --every-s 1 --rounds 1');
          await fleet.finishRound(await fleet.waitForRound());
        },
        fillIn: () => ({ N: '2' }),
        isFix: true,
      },
    ],
  },
];
