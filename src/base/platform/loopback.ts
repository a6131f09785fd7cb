import { isIPv4 } from 'node:net'

/** Whether only programs on this machine reach a host. A name but `localhost` may be anything. */
export function isLoopback(host: string): boolean {
  if (host === 'localhost' || host === '::1') return true
  const v4 = host.replace(/^::ffff:/i, '')
  return isIPv4(v4) && v4.startsWith('127.')
}
