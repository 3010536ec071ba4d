/** Import this module first. It allows checks to be disabled in the test's own process as well. */
import { mockProtocol } from '../../../../../libs/protocol/test/support/doubles';
import { NODE_DOUBLES } from '../../support/node-doubles';

mockProtocol(NODE_DOUBLES);
