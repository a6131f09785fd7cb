import { fromIni } from '@aws-sdk/credential-provider-ini'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { fromTokenFile } from '@aws-sdk/credential-provider-web-identity'
import { getDefaultRoleAssumer } from '@aws-sdk/nested-clients/sts'
import { parseKnownFiles } from '@smithy/core/config'
import { BrokerUnreachableError, type KafkatsError } from '../../../base/errors.ts'
import type { AwsSettings } from '../../../base/aws-settings.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import { wallClockMs } from '../../../base/platform/timers.ts'
import { refusal } from '../refusal.ts'
import { type AwsIdentity, type AwsKeys, identityName } from './identity.ts'
import { checkProfileRoles, usesDefaultProfile } from './profiles.ts'

/**
 * How long before their expiration keys are renewed, because a broker rejects keys that are about
 * to expire.
 */
const RENEW_BEFORE_MS = 300_000
/** How long keys without an expiration are used. Another program may renew them in their file. */
const UNDATED_MS = 10_000

/**
 * Gets the AWS access keys of one identity for the IAM login to Amazon MSK, and renews them for all
 * connections. Each renewal creates new credential providers, because those of the SDK never read a
 * profile's keys again, and print their failures on the console.
 */
export class KeySource {
  readonly #identity: AwsIdentity
  readonly #requestHandler: AwsSettings['requestHandler']
  #profile: string | undefined
  #keys: AwsKeys | undefined
  #renewAtMs = 0
  #renewal: Promise<AwsKeys> | undefined

  constructor(identity: AwsIdentity, { requestHandler }: AwsSettings) {
    this.#identity = identity
    this.#profile = identity.profile
    this.#requestHandler = requestHandler
  }

  /**
   * Returns the cached keys, or renews them if that is due.
   * @param region where STS is asked, unless the role or the profile has its own
   * @throws BrokerRefusedError, or BrokerUnreachableError if another attempt may succeed
   */
  async current(region: string): Promise<AwsKeys> {
    if (this.#keys !== undefined && wallClockMs() < this.#renewAtMs) return this.#keys
    return (this.#renewal ??= this.#renew(region).finally(() => (this.#renewal = undefined)))
  }

  async #renew(region: string): Promise<AwsKeys> {
    try {
      this.#keys = await this.#request(region)
    } catch (error) {
      // A failed renewal is ignored while the previous keys have not expired.
      if (this.#keys?.expiration === undefined || this.#keys.expiration.getTime() <= wallClockMs())
        throw error
    }
    const endMs = this.#keys.expiration?.getTime()
    this.#renewAtMs = endMs === undefined ? wallClockMs() + UNDATED_MS : endMs - RENEW_BEFORE_MS
    return this.#keys
  }

  async #request(region: string): Promise<AwsKeys> {
    const { keys = await this.#find(region), role } = this.#identity
    if (role === undefined) return keys
    const assume = getDefaultRoleAssumer({
      region: role.stsRegion ?? region,
      requestHandler: this.#requestHandler,
    })
    const { arn: RoleArn, sessionName: RoleSessionName, externalId: ExternalId } = role
    try {
      return await assume(keys, { RoleArn, RoleSessionName, ExternalId })
    } catch (error) {
      throw this.#roleFailure(error, identityName({ role }))
    }
  }

  async #find(region: string): Promise<AwsKeys> {
    const profiles = await parseKnownFiles({ ignoreCache: true })
    const { webRole } = this.#identity
    if (webRole === undefined && usesDefaultProfile(profiles)) this.#profile ??= 'default'
    const profile = this.#profile
    const init = {
      ignoreCache: true,
      clientConfig: { requestHandler: this.#requestHandler },
      parentClientConfig: { region: () => Promise.resolve(region), ...(profile && { profile }) },
    }
    try {
      // A chosen provider is called directly, because after a failure the default chain would go on
      // to the identity of the container or the machine.
      if (webRole !== undefined) return await fromTokenFile(init)()
      if (profile === undefined) return await defaultProvider(init)()
      checkProfileRoles(profiles, profile)
      return await fromIni({ ...init, profile })()
    } catch (error) {
      const arn = profile === undefined ? webRole : profiles[profile]?.['role_arn']
      if (arn) throw this.#roleFailure(error, `the role ${arn} of ${identityName({ profile })}`)
      throw this.#failure(
        error,
        `no credentials were found for ${identityName({ profile })}`,
        profile === undefined
          ? 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or name a profile of ~/.aws with AWS_PROFILE'
          : 'check that profile in ~/.aws/config and ~/.aws/credentials',
      )
    }
  }

  #roleFailure(error: unknown, role: string): KafkatsError {
    return this.#failure(
      error,
      `${role} cannot be assumed`,
      'STS must be reachable, and the trust policy of the role must allow your credentials',
    )
  }

  /**
   * Builds the error, which is retriable if keys have been obtained before. The SDK's error is not
   * kept as the cause, because it can hold secrets.
   */
  #failure(error: unknown, problem: string, hint: string): KafkatsError {
    const message = `${problem}: ${reasonOf(error)}`
    return this.#keys === undefined
      ? refusal('SASL_AUTHENTICATION_FAILED', message, { hint })
      : new BrokerUnreachableError(message, { hint })
  }
}

/**
 * Describes an error of the SDK without the parts that may quote a secret: a server's text, a
 * command with its output, and the input of a parser.
 */
function reasonOf(error: unknown): string {
  const [line = ''] = messageOf(error).split('\n')
  const { name, $metadata } = error as Error & { $metadata?: { httpStatusCode?: number } }
  if ($metadata?.httpStatusCode !== undefined) {
    const [denied = []] = /arn:\S+ is not authorized to perform: [\w:]+/.exec(line) ?? []
    return [`AWS responded with status ${$metadata.httpStatusCode} (${name})`, denied]
      .flat()
      .join(': ')
  }
  if (line.startsWith('Command failed')) return 'its credential_process has failed'
  return line.includes('is not valid JSON') ? 'they are not valid JSON' : line
}
