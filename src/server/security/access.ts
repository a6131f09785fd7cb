/**
 * Decides whether a broker may start with the access that it would give to clients. A setting that
 * restricts access is either enforced, or the start is refused. That holds whether the setting
 * comes from a flag, an option, a config file or the metadata log.
 */
import { InvalidArgumentError, InvalidConfigError } from '../../base/errors.ts'
import { isLoopback } from '../../base/platform/loopback.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DEFAULT_HOST } from '../listen.ts'
import type { ListenerSpec } from '../pending-listener.ts'
import { STANDARD_AUTHORIZER } from './authorizer.ts'
import { findUnenforced } from './unenforced-configs.ts'

const WILDCARD_ADDRESSES: readonly string[] = ['0.0.0.0', '::', '']

/**
 * Whether a host is the wildcard that binds all addresses of this machine. No client can connect to
 * such an address.
 */
export function isWildcardAddress(host: string): boolean {
  return WILDCARD_ADDRESSES.includes(host)
}

export interface AccessOptions extends Pick<BrokerOptions, 'allowAnonymous'> {
  /** The configs in a config file that the broker does not support. */
  readonly unsupportedConfig?: ReadonlyMap<string, string> | undefined
}

/** The access settings in the metadata log. */
export interface StoredAccess {
  /** The dynamic configs of the broker. */
  readonly configs?: ReadonlyMap<string, string> | undefined
  /** The number of ACLs, which are enforced only if `authorizer.class.name` is set. */
  readonly aclCount?: number | undefined
}

/**
 * Refuses a start that would ignore a restriction, expose a listener without authentication, or
 * advertise no usable address.
 * @throws InvalidArgumentError, InvalidConfigError
 */
export function checkAccess(
  listeners: readonly ListenerSpec[],
  config: BrokerConfig,
  { allowAnonymous = false, unsupportedConfig }: AccessOptions,
  { configs, aclCount = 0 }: StoredAccess = {},
): void {
  // Stored restrictions are ignored on loopback without SASL, because a user who can read the files
  // may look at them anyway.
  const honorsStoredRestrictions = listeners.some(
    ({ host = DEFAULT_HOST, sasl }) => !isLoopback(host) || sasl !== undefined,
  )
  for (const listener of listeners) {
    const error = findUnenforced([listener], {
      given: config.given,
      inFile: unsupportedConfig,
      stored: honorsStoredRestrictions || listener.tls !== undefined ? configs : undefined,
    })
    if (error !== undefined) throw error
  }
  for (const listener of listeners) checkListener(listener, listeners, allowAnonymous)
  if (aclCount > 0 && honorsStoredRestrictions && !config.given.has('authorizer.class.name')) {
    throw new InvalidConfigError(
      `the metadata has ${aclCount} ${aclCount === 1 ? 'ACL' : 'ACLs'}, and without an authorizer every client could do everything`,
      {
        hint: `set authorizer.class.name=${STANDARD_AUTHORIZER} and super.users with --broker-config; an empty authorizer.class.name ignores the ACLs`,
      },
    )
  }
}

/**
 * Checks that a listener which other machines can reach has authentication, and that one on the
 * wildcard address has an advertised address.
 */
function checkListener(
  { name, host = DEFAULT_HOST, advertised, sasl }: ListenerSpec,
  all: readonly ListenerSpec[],
  allowAnonymous: boolean,
): void {
  const address = host || 'every address'
  if (!isLoopback(host) && sasl === undefined && !allowAnonymous) {
    const listener = all.length > 1 ? ` of the listener ${name}` : ''
    // If another listener has SASL, `--sasl-users` would apply only to that one, and would not
    // help.
    const cure = all.some((each) => each.sasl !== undefined)
      ? 'put that listener on 127.0.0.1 or give it SASL, or give'
      : 'give --sasl-users FILE, or'
    throw new InvalidArgumentError(
      `other machines could reach ${address}${listener} without authentication`,
      { hint: `${cure} --allow-anonymous if that is intended` },
    )
  }
  if (isWildcardAddress(host) && advertised === undefined) {
    throw new InvalidArgumentError(`clients cannot connect to ${address}`, {
      hint: 'give --advertise HOST:PORT with the address that clients should connect to',
    })
  }
}
