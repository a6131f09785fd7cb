/**
 * Checks the AWS profiles for the IAM login to Amazon MSK, where the SDK would silently log in as
 * somebody else.
 */

/** The sections of `~/.aws/config` and `~/.aws/credentials`, by the name of their profile. */
type Profiles = Readonly<Record<string, Readonly<Record<string, string | undefined>>>>

/**
 * Whether the default profile specifies credentials. It must then be used directly, because the SDK
 * would go on to the container or the machine if it failed.
 */
export function usesDefaultProfile(profiles: Profiles): boolean {
  return Object.keys(profiles['default'] ?? {}).some((name) =>
    /^(aws_access_key_id|role_arn|credential_process|sso_role_name|login_session)$/.test(name),
  )
}

/**
 * Throws if a profile, or one in its chain of source profiles, has a role that the SDK mishandles.
 * The SDK skips a role without a source, and logs in with the profile's other credentials. For a
 * role with MFA it leaves a promise unhandled, whose error can quote a secret.
 */
export function checkProfileRoles(profiles: Profiles, first: string): void {
  const seen = new Set<string>()
  for (
    let name: string | undefined = first;
    name !== undefined && !seen.has(name);
    name = profiles[name]?.['source_profile']
  ) {
    const settings = profiles[name] ?? {}
    const has = (key: string): boolean => settings[key] !== undefined
    // The keys of a source profile take precedence over its role.
    if (!has('role_arn') || (seen.size > 0 && has('aws_access_key_id'))) return
    const hasSource =
      has('source_profile') !== has('credential_source') ||
      (has('web_identity_token_file') && !has('aws_access_key_id'))
    if (!hasSource)
      throw new Error(`the profile ${name} needs either source_profile or credential_source`)
    if (has('mfa_serial'))
      throw new Error(`the profile ${name} needs an MFA code, which kafkats cannot ask for`)
    seen.add(name)
  }
}
