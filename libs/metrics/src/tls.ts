import { type Instruments } from './instruments';

type Expiry = {
  readonly certificate: 'server' | 'intermediate' | 'root';
  readonly expiresMs: number;
  readonly lifetimeMs: number;
};

export function tlsExpiryMetric(instruments: Instruments): (expiries: readonly Expiry[], nowMs: number) => void {
  const left = instruments.gauge(
    'secure_agg_tls_expires_in_seconds',
    "Seconds until the coordinator's TLS certificate (server), an intermediate or the trusted root expires; 0 or " +
      'less after expiry. Present at a coordinator with the nginx site, and at a node that has connected with TLS',
    ['certificate'],
  );
  const lifetime = instruments.gauge(
    'secure_agg_tls_lifetime_seconds',
    'Length of the whole validity of each certificate in secure_agg_tls_expires_in_seconds',
    ['certificate'],
  );
  return (expiries, nowMs) => {
    left.reset();
    lifetime.reset();
    for (const { certificate, expiresMs, lifetimeMs } of expiries) {
      left.set({ certificate }, (expiresMs - nowMs) / 1000);
      lifetime.set({ certificate }, lifetimeMs / 1000);
    }
  };
}
