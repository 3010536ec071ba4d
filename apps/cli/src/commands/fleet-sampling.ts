/** The options and the command that enable sampled rounds (docs/reference/without-owners.md, "Sampled rounds"). */
import { type PolicyTerms } from '@secagg/protocol/internal';
import { changePolicy, refreshStatement } from '../authority/signing/documents';
import { command } from './command';
import { oneOf } from '../base/parse';
import { signAndPublish } from '../authority/publishing/publish';
import { warnAboutConflicts } from '../authority/policy/signed-terms/conflicts';
import { chooseVersions, describeSampledRounds, findDrawnLimit } from '../authority/policy/sampling';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { coordinatorOption, fleetDir } from '../fleet-directory/fleet-options';

function warnAboutConsent(terms: PolicyTerms): string {
  const limit = Math.max(...terms.clusters.flatMap((cluster) => findDrawnLimit(terms, cluster) ?? []));
  return (
    'nodes that accepted only ordinary rounds in secagg join decline sampled rounds, so the fleet may publish ' +
    `nothing; ask their owners to set maxDrawnEpsilon to ${limit} and restart them`
  );
}

export const fleetSamplingCommand = () =>
  command(
    'sampling',
    'switch the fleet to sampled rounds or back, by signing and publishing the next policy',
    FLEET_FORMS['fleet sampling'],
  )
    .argument('<state>', 'on or off; upgrade the coordinator and the nodes before you switch it on', oneOf('on', 'off'))
    .option(...coordinatorOption)
    .option('--no-publish', 'sign without publishing')
    .addOption(fleetDir())
    .action((state, { dir: directory, coordinator, publish }) => {
      const sign = () => {
        const versions = chooseVersions(directory.policy(), state === 'on');
        changePolicy(directory, directory.authority(), { protocol_versions: versions });
        const policy = directory.policy();
        const statements = new Set(policy.clusters.flatMap((cluster) => describeSampledRounds(policy, cluster) ?? []));
        const conflicts = new Set(policy.clusters.flatMap((cluster) => warnAboutConflicts(policy, cluster)));
        return {
          version: policy.version,
          sampling: state === 'on' ? [...statements].join('\n') : 'off',
          statement: refreshStatement(directory),
          ...(state === 'on' && { warnings: [warnAboutConsent(policy), ...conflicts] }),
        };
      };
      return publish ? signAndPublish(directory, coordinator, sign) : directory.withLock(sign);
    });
