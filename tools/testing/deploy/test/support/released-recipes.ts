/** The commands with which the manuals of earlier releases installed a fleet. */
import { HOST, MEMBERS, MODELS, SHORT_PERIOD } from './systemd-deployment';

export interface Release {
  readonly commit: string;
  readonly version: string;
  /** Whether the release has `secagg service install`. */
  readonly hasInstaller?: true;
  /** Runs on every machine. */
  readonly install: string;
  readonly maintainer: string;
  readonly server: string;
  /** Returns the path of a member's invitation in the fleet directory. */
  readonly invitation: (id: string) => string;
  readonly member: (id: string) => string;
}

/** The recipe of 0.14.0 covered neither a private certificate authority nor nginx, so both use the steps of 0.15.0. */
const INSTALL = `useradd --system --home-dir /nonexistent --shell /usr/sbin/nologin secagg
  cp -a /mnt/released /opt/secagg
  install -d /etc/secagg /etc/systemd/system/secagg-.service.d
  cp /mnt/units/*.service /etc/systemd/system/
  install -D -m 0644 ca.pem /etc/ssl/secagg-ca.pem
  printf '[Service]\\nEnvironment=NODE_EXTRA_CA_CERTS=/etc/ssl/secagg-ca.pem\\n' > /etc/systemd/system/secagg-.service.d/ca.conf
  echo 'export NODE_EXTRA_CA_CERTS=/etc/ssl/secagg-ca.pem' > /etc/profile.d/secagg.sh
  systemctl daemon-reload`;

const SERVER = `install -D -m 0600 -t /etc/nginx/tls ${HOST}.pem ${HOST}.key
  sed 's/secagg\\.example/${HOST}/' /mnt/units/secagg.conf > /etc/nginx/conf.d/secagg.conf
  systemctl reload-or-restart nginx
  install -o secagg -g secagg -m 0600 -t /etc/secagg coordinator/*`;

const startMaintainer = (
  owners: string,
): string => `useradd --system --home-dir /nonexistent --shell /usr/sbin/nologin secagg-maintainer
  install -d -o secagg-maintainer -g secagg-maintainer -m 0700 /var/lib/secagg-maintainer
  cd /var/lib/secagg-maintainer
  /opt/secagg/bin/secagg fleet init acme --owners ${owners} --models ${MODELS} --nodes ${MEMBERS.join()} \\
    --coordinator https://${HOST} ${SHORT_PERIOD}
  systemctl enable --now secagg-maintainer`;

/** The manuals of the releases with an installer have the same steps. */
const WITH_INSTALLER: Omit<Release, 'commit' | 'version'> = {
  hasInstaller: true,
  install: 'cp -a /mnt/released /opt/secagg',
  maintainer: `/opt/secagg/bin/secagg fleet init acme --owners several --models ${MODELS} --nodes ${MEMBERS.join()} \\
      --coordinator https://${HOST} ${SHORT_PERIOD}
    /opt/secagg/bin/secagg service install maintainer fleet --ca ca.pem`,
  server: `/opt/secagg/bin/secagg service install coordinator ./coordinator \\
    --host ${HOST} --cert ${HOST}.pem --key ${HOST}.key`,
  invitation: (id) => `invitations/${id}.txt`,
  member: (id) => `/opt/secagg/bin/secagg service install node https://${HOST} @${id}.txt --ca ca.pem`,
};

export const RELEASES: readonly Release[] = [
  { commit: '0b262025', version: '0.18.0', ...WITH_INSTALLER },
  { commit: '8774a3e5', version: '0.17.0', ...WITH_INSTALLER },
  { commit: '646770a3', version: '0.16.0', ...WITH_INSTALLER },
  {
    commit: 'ce6b8ff5',
    version: '0.15.0',
    install: `${INSTALL}
      ln -sf /opt/secagg/bin/secagg /usr/local/bin/secagg`,
    maintainer: startMaintainer('several'),
    server: `${SERVER}
      jq '. + {dataDir: "/var/lib/secagg-coordinator", monitorHost: "127.0.0.1", monitorPort: 9400,
        monitorTokenFile: "monitor.key"} | .limits.trustedProxies = 1' coordinator/coordinator.json > /etc/secagg/coordinator.json
      systemctl enable --now secagg-coordinator`,
    invitation: (id) => `invitations/${id}.txt`,
    member: (id) => `install -d -o secagg -g secagg -m 0700 /var/lib/secagg-join
      secagg join https://${HOST} @${id}.txt --dir /var/lib/secagg-join
      printf 'COORDINATOR_URL=https://${HOST}\\nSECAGG_MONITOR_HOST=127.0.0.1\\n' > /etc/secagg/join.env
      systemctl enable --now secagg-join`,
  },
  {
    commit: '9d10cc06',
    version: '0.14.0',
    install: INSTALL,
    maintainer: startMaintainer('one'),
    server: `${SERVER}
      systemctl enable --now secagg-coordinator`,
    invitation: () => 'invitations.txt',
    member: (id) => `install -o secagg -g secagg -m 0600 -t /etc/secagg invitations.txt
      printf 'COORDINATOR_URL=https://${HOST}\\nSECAGG_ID=${id}\\n' > /etc/secagg/join.env
      systemctl enable --now secagg-join`,
  },
];
