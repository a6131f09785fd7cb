import { isIPv4 } from 'node:net'

/**
 * Whether a host is a loopback address, which only programs on this machine can reach. Names are
 * not resolved, so `localhost` is the only name that counts.
 */
export function isLoopback(host: string): boolean {
  if (host === 'localhost' || host === '::1') return true
  const v4 = host.replace(/^::ffff:/i, '')
  return isIPv4(v4) && v4.startsWith('127.')
}
