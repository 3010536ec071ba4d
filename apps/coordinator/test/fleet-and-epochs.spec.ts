import { testFleetAndEpochs } from './suites/fleet-and-epochs';

testFleetAndEpochs('sqlite');
