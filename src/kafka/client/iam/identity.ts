/**
 * Decides which AWS identity logs in to Amazon MSK, from the options of `sasl.jaas.config` and the
 * environment.
 */
import { InvalidConfigError } from '../../../base/errors.ts'
import type { ClientConfigValues } from '../config-values.ts'

/**
 * The default name of a role's session, as in AWS's library. It is part of the principal, so a
 * policy may depend on it.
 */
const SESSION_NAME = 'aws-msk-iam-auth'
/**
 * The options whose effect on the identity is known. Any other that begins with `aws` is refused.
 * AWS's library ignores `awsRegion`.
 */
const KNOWN =
  /^aws(ProfileName|Role(Arn|SessionName|ExternalId|AccessKeyId|SecretAccessKey|SessionToken)|(Sts)?Region|AddDefaultProviders|DebugCreds|MaxRetries|MaxBackOffTimeMs|ShouldUseFips)$/

export interface AwsKeys {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
  readonly expiration?: Date
}

export interface AwsRole {
  readonly arn: string
  readonly sessionName: string
  readonly externalId: string | undefined
  readonly stsRegion: string | undefined
}

/**
 * The AWS identity that logs in. Its credentials are the keys, the web identity, the profile, or
 * else the SDK's default credentials. If there is a `role`, these credentials assume it.
 */
export interface AwsIdentity {
  readonly keys?: AwsKeys | undefined
  /** The role of the web identity in the environment. */
  readonly webRole?: string | undefined
  readonly profile?: string | undefined
  readonly role?: AwsRole | undefined
}

/**
 * Reads the options of AWS's login module. As in that module, a profile takes precedence over a
 * role.
 *
 * aws-msk-iam-auth: internals/MSKCredentialProvider.java
 * @throws InvalidConfigError
 */
export function identityOf(options: ClientConfigValues): AwsIdentity {
  const unknown = options.names().find((name) => /^aws/i.test(name) && !KNOWN.test(name))
  if (unknown !== undefined) {
    throw invalid(
      `kafkats does not support ${unknown}`,
      'correct or remove it; awsProfileName or awsRoleArn chooses who logs in',
    )
  }
  if ((options.get('awsShouldUseFips') ?? 'false').toLowerCase() !== 'false') {
    throw invalid('kafkats does not support awsShouldUseFips, unless it is false')
  }
  const profile = nameIn(options, 'awsProfileName')
  if (profile !== undefined) return { profile }
  const role = roleOf(options)
  if (role === undefined && options.get('awsAddDefaultProviders')?.toLowerCase() === 'false') {
    throw invalid('awsAddDefaultProviders is false, and neither a profile nor a role is named')
  }
  const keys = role && keysOf(options)
  return { ...(keys === undefined ? identityOfEnvironment() : { keys }), role }
}

/**
 * Reads the identity from environment variables, in the order of AWS's library for Java: keys, web
 * identity, profile. The SDK would take a profile first.
 */
function identityOfEnvironment(): AwsIdentity {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = process.env
  const { AWS_SESSION_TOKEN: sessionToken, AWS_PROFILE: profile } = process.env
  if (accessKeyId && secretAccessKey)
    return { keys: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) } }
  const { AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: webRole } = process.env
  return tokenFile && webRole ? { webRole } : { profile: profile || undefined }
}

/** Names an identity in a message. */
export function identityName({ profile, role }: AwsIdentity): string {
  if (role !== undefined) return `the role ${role.arn}`
  return profile === undefined ? 'the default AWS identity' : `the AWS profile ${profile}`
}

function roleOf(options: ClientConfigValues): AwsRole | undefined {
  const arn = nameIn(options, 'awsRoleArn')
  if (arn === undefined) return undefined
  return {
    arn,
    sessionName: options.get('awsRoleSessionName') ?? SESSION_NAME,
    externalId: options.get('awsRoleExternalId'),
    stsRegion: options.get('awsStsRegion'),
  }
}

function keysOf(options: ClientConfigValues): AwsKeys | undefined {
  const accessKeyId = nameIn(options, 'awsRoleAccessKeyId')
  const secretAccessKey = options.get('awsRoleSecretAccessKey')
  const sessionToken = options.get('awsRoleSessionToken')
  if ((accessKeyId ?? secretAccessKey ?? sessionToken) === undefined) return undefined
  if (accessKeyId === undefined) throw invalid('awsRoleAccessKeyId is missing')
  if (secretAccessKey === undefined) throw invalid('awsRoleSecretAccessKey is missing')
  return { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) }
}

/**
 * Returns an option's value, and throws if it is empty. A template leaves an empty value for an
 * unset variable, which must not select the default credentials.
 */
function nameIn(options: ClientConfigValues, option: string): string | undefined {
  const name = options.exact(option)?.trim()
  if (name === '') throw invalid(`${option} is empty`)
  return name
}

function invalid(problem: string, hint?: string): InvalidConfigError {
  return new InvalidConfigError(`sasl.jaas.config: ${problem}`, { hint })
}
