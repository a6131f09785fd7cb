import { isIP } from 'node:net'

/** Converts an IP address to its 4 or 16 bytes. An IPv4-mapped IPv6 address gives 4 bytes. */
export function addressBytes(address: string): Buffer {
  const v4 = address.replace(/^::ffff:/i, '')
  if (isIP(v4) === 4) return Buffer.from(v4.split('.').map(Number))
  const [head = '', tail] = address.replace(/%.*$/, '').split('::')
  const groups = (text: string): string[] => text.split(':').filter((group) => group !== '')
  const first = groups(head)
  const last = groups(tail ?? '')
  const zeros = Array.from({ length: 8 - first.length - last.length }, () => '0')
  const all = [...first, ...zeros, ...last].map((group) => group.padStart(4, '0'))
  return Buffer.from(all.join(''), 'hex')
}
