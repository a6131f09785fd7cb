/**
 * Parses IP addresses and CIDR ranges by the rules of Java and Kafka, for the hosts that ACLs name.
 */

/** An IPv4 or IPv6 address as a number. */
export interface IpAddress {
  readonly bits: 32 | 128
  readonly value: bigint
}

/** A CIDR range: all addresses whose first `prefixLength` bits equal those of `value`. */
export interface AddressRange extends IpAddress {
  readonly prefixLength: number
}

const IPV6_GROUPS = 8
/** The first 96 bits of an IPv4-mapped IPv6 address. */
const MAPPED_PREFIX = 0xffffn

/**
 * Parses a range such as `10.0.0.0/8` or `2001:db8::/32`, and returns undefined for any other text.
 * It accepts the same spellings as Java, so `010` is decimal, and `::ffff:10.0.0.0/104` is not a
 * range.
 *
 * Kafka: server/authorizer/internals/CidrUtils.java
 */
export function parseAddressRange(text: string): AddressRange | undefined {
  const [, host = '', length = ''] = /^([^/]+)\/(\+?\d+|-0+)$/.exec(text) ?? []
  const address = parseIpAddress(host)
  if (address === undefined || (address.bits === 32 && !/^\d\d?$/.test(length))) return undefined
  const prefixLength = Math.abs(Number(length))
  return prefixLength > address.bits ? undefined : { ...address, prefixLength }
}

/**
 * Parses an IP address, and returns undefined for any other text. The zone of an IPv6 address is
 * ignored.
 */
export function parseIpAddress(text: string): IpAddress | undefined {
  const isIpv6 = text.includes(':')
  const value = isIpv6 ? ipv6Value(text) : ipv4Value(text)
  return value === undefined ? undefined : { bits: isIpv6 ? 128 : 32, value }
}

/**
 * Returns a key that is the same for all spellings of a range, whichever of its addresses they
 * name.
 */
export function rangeKey({ bits, value, prefixLength }: AddressRange): string {
  return `${bits} ${(value >> BigInt(bits - prefixLength)).toString(16)}/${prefixLength}`
}

function ipv4Value(text: string): bigint | undefined {
  if (!/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) return undefined
  const bytes = text.split('.').map(Number)
  return bytes.some((byte) => byte > 0xff) ? undefined : joined(bytes, 8n)
}

function ipv6Value(text: string): bigint | undefined {
  // The brackets and the zone are no part of the value.
  const bare = text.replace(/^\[(.*)\]$/, '$1').replace(/^([^%]*)%.+$/, '$1')
  // The last two groups may be written as an IPv4 address, which is converted to hexadecimal here.
  const lastStart = bare.lastIndexOf(':') + 1
  const ipv4 = ipv4Value(bare.slice(lastStart))
  const hex =
    ipv4 === undefined
      ? bare
      : `${bare.slice(0, lastStart)}${(ipv4 >> 16n).toString(16)}:${(ipv4 & 0xffffn).toString(16)}`
  const [head = [], tail, ...more] = hex
    .split('::')
    .map((part) => (part === '' ? [] : part.split(':')))
  const zeroCount = IPV6_GROUPS - head.length - (tail?.length ?? 0)
  // `::` may occur once, and stands for at least one group of zeros. Without it, all groups must be
  // written.
  if (more.length > 0 || (tail === undefined ? zeroCount !== 0 : zeroCount < 1)) return undefined
  const groups = [...head, ...new Array<string>(zeroCount).fill('0'), ...(tail ?? [])]
  if (!groups.every((group) => /^0*[\da-f]{1,4}$/i.test(group))) return undefined
  const value = joined(
    groups.map((group) => parseInt(group, 16)),
    16n,
  )
  // An IPv4-mapped address, such as `::ffff:10.0.0.1`, is not accepted as an IPv6 address.
  return value >> 32n === MAPPED_PREFIX ? undefined : value
}

function joined(parts: readonly number[], bitsEach: bigint): bigint {
  return parts.reduce((value, part) => (value << bitsEach) | BigInt(part), 0n)
}
