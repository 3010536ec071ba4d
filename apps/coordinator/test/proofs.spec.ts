import { testProofs } from './suites/proofs';

testProofs('sqlite');
