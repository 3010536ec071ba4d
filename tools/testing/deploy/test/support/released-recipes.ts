/** The commands with which the manual of the last release installed a fleet. */
import { HOST, MEMBERS, MODELS, SHORT_PERIOD } from './systemd-deployment';

export const RELEASED_RECIPE = {
  /** Runs on every machine. */
  install: 'cp -a /mnt/released /opt/secagg',
  maintainer: `/opt/secagg/bin/secagg fleet init acme --owners several --models ${MODELS} --nodes ${MEMBERS.join()} \\
      --coordinator https://${HOST} ${SHORT_PERIOD}
    /opt/secagg/bin/secagg service install maintainer fleet --ca ca.pem`,
  server: `/opt/secagg/bin/secagg service install coordinator ./coordinator \\
    --host ${HOST} --cert ${HOST}.pem --key ${HOST}.key`,
  member: (id: string): string => `/opt/secagg/bin/secagg service install node https://${HOST} @${id}.txt --ca ca.pem`,
};
