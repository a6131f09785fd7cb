import {
  loadConfig,
  NODE_REGION_CONFIG_FILE_OPTIONS,
  NODE_REGION_CONFIG_OPTIONS,
} from '@smithy/core/config'
import { InvalidConfigError } from '../../../base/errors.ts'
import type { AwsSettings } from '../../../base/aws-settings.ts'

/** Captures the AWS region in the host name of an Amazon MSK broker. */
const IN_HOST = /^.*\.kafka(?:-serverless)?\.((?:[a-z]{2}|eusc)(?:-[a-z]+)+-\d+)\./

/**
 * Returns a function that finds the AWS region for the IAM login to a broker: in its host name, or
 * else in the environment or the profile, as for S3. That function throws InvalidConfigError if
 * there is no region.
 */
export function regionFinder(
  profile: string | undefined,
  { regionOfEnvironment }: AwsSettings,
): (host: string) => Promise<string> {
  const files = { ...NODE_REGION_CONFIG_FILE_OPTIONS, ...(profile && { profile }) }
  const ofSdk = loadConfig(NODE_REGION_CONFIG_OPTIONS, files)
  return async (host) => {
    const [, ofHost] = IN_HOST.exec(host.toLowerCase()) ?? []
    const region = ofHost ?? regionOfEnvironment ?? (await ofSdk().catch(() => ''))
    if (region !== '') return region
    throw new InvalidConfigError(`the IAM login needs a region, and the name ${host} has none`, {
      hint: 'set AWS_REGION to the region of the cluster',
    })
  }
}
