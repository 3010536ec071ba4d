import { SecaggError } from '@secagg/schema';
import pg from 'pg';
import { DatabaseErrorLog, isOutage, withoutRowValues } from './database-errors';

const serverError = (code: string, fields = {}) =>
  Object.assign(new pg.DatabaseError('the message', 0, 'error'), { code, severity: 'ERROR', ...fields });
const systemError = (code: string) => Object.assign(new Error('failed'), { code });

describe('isOutage', () => {
  it.each(['08006', '28P01', '57P01', '57014', '55P03', '25P03', '40001', '40P01', '53100', '53300', '25006'])(
    'accepts SQLSTATE %s',
    (code) => expect(isOutage(serverError(code))).toBe(true),
  );

  it.each(['22P02', '22P05', '23505', '42501', '42P01', '54000', 'P0001', 'XX001'])('rejects SQLSTATE %s', (code) =>
    expect(isOutage(serverError(code))).toBe(false),
  );

  it.each([
    serverError('55000', { severity: 'FATAL' }),
    systemError('ECONNREFUSED'),
    systemError('EAI_AGAIN'),
    systemError('CERT_HAS_EXPIRED'),
    new Error('Connection terminated unexpectedly'),
    new Error('Query read timeout'),
    new Error('Client has encountered a connection error and is not queryable'),
  ])('accepts a failed connection (%#)', (error) => expect(isOutage(error)).toBe(true));

  it.each([
    new TypeError('x is not a function'),
    systemError('ERR_OUT_OF_RANGE'),
    new SecaggError('internal', 'the timeout is invalid'),
    serverError('P0001', { message: 'timeout' }),
  ])('rejects a bug (%#)', (error) => expect(isOutage(error)).toBe(false));
});

describe('DatabaseErrorLog', () => {
  const setUp = () => {
    const logger = { warn: jest.fn(), error: jest.fn() };
    const report = jest.fn();
    return { logger, report, log: new DatabaseErrorLog(logger, { report }) };
  };

  it('counts every internal failure, and logs its SQLSTATE once', () => {
    const { logger, report, log } = setUp();
    for (let attempt = 0; attempt < 2; attempt++) {
      log.report(serverError('23505', { detail: 'Key (id)=(private) already exists.' }));
      log.endOutage();
    }
    expect(report.mock.calls).toEqual([['internal'], ['internal']]);
    expect(logger.error.mock.calls).toEqual([[{ detail: 'the message', sqlstate: '23505' }, expect.any(String)]]);
    expect(logger.warn).not.toHaveBeenCalled();
  });

  it('logs each outage once', () => {
    const { logger, log } = setUp();
    for (let outage = 0; outage < 2; outage++) {
      log.report(systemError('ECONNREFUSED'));
      log.report(systemError('ECONNREFUSED'));
      log.endOutage();
    }
    expect(logger.warn).toHaveBeenCalledTimes(2);
    expect(logger.error).not.toHaveBeenCalled();
  });
});

it('removes the values of rows from an error at startup', () => {
  const error = serverError('23505', { detail: 'private', where: 'private', internalQuery: 'private' });
  expect(JSON.stringify(withoutRowValues(error))).not.toContain('private');
});
