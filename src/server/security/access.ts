/**
 * Decides whether a broker may start with the access that it would give. A setting that keeps people out either holds, or the start
 * is refused, whether a flag, an option, a config file or the metadata log has it.
 */
import { InvalidArgumentError, InvalidConfigError } from '../../base/errors.ts'
import { isLoopback } from '../../base/platform/loopback.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DEFAULT_HOST } from '../listen.ts'
import type { NamedListener } from '../pending-listener.ts'
import { STANDARD_AUTHORIZER } from './authorizer.ts'
import { findUnenforced } from './unenforced-configs.ts'

const EVERY_ADDRESS: readonly string[] = ['0.0.0.0', '::', '']

/** Whether a listener is bound to all addresses of this machine. Nobody can connect to such an address. */
export function isEveryAddress(host: string): boolean {
  return EVERY_ADDRESS.includes(host)
}

export interface AccessOptions extends Pick<BrokerOptions, 'allowAnonymous'> {
  /** The configs of a config file that the broker has no use for. */
  readonly unservedConfig?: ReadonlyMap<string, string> | undefined
}

/** What the metadata log says about access. */
export interface StoredAccess {
  /** The dynamic configs of the broker. */
  readonly configs?: ReadonlyMap<string, string> | undefined
  /** How many ACLs only `authorizer.class.name` would enforce. */
  readonly aclCount?: number | undefined
}

/** @throws InvalidArgumentError, InvalidConfigError */
export function checkAccess(
  listeners: readonly NamedListener[],
  config: BrokerConfig,
  { allowAnonymous = false, unservedConfig }: AccessOptions,
  { configs, aclCount = 0 }: StoredAccess = {},
): void {
  // Whoever can read the files may look at them on loopback, whatever their broker has stored.
  const isGuarded = listeners.some(
    ({ host = DEFAULT_HOST, sasl }) => !isLoopback(host) || sasl !== undefined,
  )
  for (const listener of listeners) {
    const error = findUnenforced([listener], {
      given: config.given,
      inFile: unservedConfig,
      stored: isGuarded || listener.tls !== undefined ? configs : undefined,
    })
    if (error !== undefined) throw error
  }
  for (const listener of listeners) checkListener(listener, listeners, allowAnonymous)
  if (aclCount > 0 && isGuarded && !config.given.has('authorizer.class.name')) {
    throw new InvalidConfigError(
      `the metadata has ${aclCount} ${aclCount === 1 ? 'ACL' : 'ACLs'}, and without an authorizer every client could do everything`,
      {
        hint: `set authorizer.class.name=${STANDARD_AUTHORIZER} and super.users with --broker-config; an empty authorizer.class.name ignores the ACLs`,
      },
    )
  }
}

/** Checks who may use a listener if others can reach it, and where clients find it if it is bound to every address. */
function checkListener(
  { name, host = DEFAULT_HOST, advertised, sasl }: NamedListener,
  all: readonly NamedListener[],
  allowAnonymous: boolean,
): void {
  const address = host || 'every address'
  if (!isLoopback(host) && sasl === undefined && !allowAnonymous) {
    const listener = all.length > 1 ? ` of the listener ${name}` : ''
    // Those users are only for the listeners that ask for SASL.
    const cure = all.some((each) => each.sasl !== undefined)
      ? 'put that listener on 127.0.0.1 or give it SASL, or give'
      : 'give --sasl-users FILE, or'
    throw new InvalidArgumentError(
      `other machines could reach ${address}${listener} without authentication`,
      { hint: `${cure} --allow-anonymous if that is intended` },
    )
  }
  if (isEveryAddress(host) && advertised === undefined) {
    throw new InvalidArgumentError(`clients cannot connect to ${address}`, {
      hint: 'give --advertise HOST:PORT with the address that clients should connect to',
    })
  }
}
