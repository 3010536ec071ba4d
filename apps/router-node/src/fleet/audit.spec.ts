import { randomBytes } from 'node:crypto';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { transcriptMessage } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { audit } from './audit';

const NOW_MS = Date.UTC(2026, 0, 1);

it("rejects another round's transcript before verifying it", async () => {
  const fleet = new LocalFleet({
    routers: 2,
    committee: { size: 1, threshold: 1 },
    random: (length) => new Uint8Array(randomBytes(length)),
    nowMs: NOW_MS,
    cluster: { unsafe_no_noise: true },
    limits: { unsafeNoNoise: true },
  });
  fleet.startEpoch(NOW_MS);
  const { coordinator, members, routers, view } = fleet;
  const { key, config } = fleet.announce(
    {
      keys: ['m:t'],
      fields: defaultFields(),
      maxRequestsPerRouter: 1000,
      minParticipantsPerGroup: 2,
      maxParticipants: 2,
      privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1_000_000 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    NOW_MS,
  );
  const { fields, keys } = config.layout;
  for (const router of routers)
    router.send(
      coordinator,
      key,
      router.contribution(coordinator, key, new Float64Array(keys.length * fields.length), NOW_MS),
    );
  runCommittee(coordinator, members, NOW_MS + 2000);
  const transcript = transcriptMessage.view(coordinator.publish(key));
  const { signal } = new AbortController();
  expect(await audit(view, transcript, config, signal)).toMatchObject({ kind: 'opened' });
  const other = { ...config, round: config.round + 1 };
  const forged = { ...transcript, policy: { ...transcript.policy, signature: new Uint8Array(64) } };
  await expect(audit(view, forged, other, signal)).rejects.toMatchObject({ code: 'wrong_config' });
  await expect(audit(view, forged, config, signal)).rejects.toMatchObject({ code: 'bad_signature' });
});
