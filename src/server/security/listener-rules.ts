import { isIPv4 } from 'node:net'
import { InvalidArgumentError } from '../../base/errors.ts'

const EVERY_ADDRESS: readonly string[] = ['0.0.0.0', '::', '']

/** Whether a listener is bound to all addresses of this machine. Nobody can connect to such an address. */
export function isEveryAddress(host: string): boolean {
  return EVERY_ADDRESS.includes(host)
}

/** Whether only programs on this machine reach it. A name but `localhost` may be anything. */
export function isLoopback(host: string): boolean {
  if (host === 'localhost' || host === '::1') return true
  const v4 = host.replace(/^::ffff:/i, '')
  return isIPv4(v4) && v4.startsWith('127.')
}

/**
 * Checks a listener's options before it is opened: who may use it if others can reach it, and where clients find it if it
 * is bound to every address.
 * @throws InvalidArgumentError if one is missing
 */
export function checkListener(options: {
  readonly host: string
  readonly isAdvertised: boolean
  readonly hasUsers: boolean
  readonly allowAnonymous: boolean
}): void {
  const { host } = options
  if (!isLoopback(host) && !options.hasUsers && !options.allowAnonymous) {
    throw new InvalidArgumentError(
      `other machines could reach ${host || 'every address'} without authentication`,
      { hint: 'give --sasl-users FILE, or --allow-anonymous if that is intended' },
    )
  }
  if (isEveryAddress(host) && !options.isAdvertised) {
    throw new InvalidArgumentError(`clients cannot connect to ${host || 'every address'}`, {
      hint: 'give --advertise HOST:PORT with the address that clients should connect to',
    })
  }
}
