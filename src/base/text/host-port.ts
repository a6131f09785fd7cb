import { InvalidArgumentError } from '../errors.ts'

/** An address of a machine: `host` is a name or an IP address without brackets. */
export interface HostPort {
  readonly host: string
  readonly port: number
}

const HOST_PORT =
  /^(?:\[(?<ipv6>[0-9a-f:.]+(?:%[\w.-]+)?)\]|(?<host>[^\s:/?#@[\]]+)):(?<port>\d{1,5})$/i

/** Parses `HOST:PORT` or `[::1]:9092`. Throws InvalidArgumentError for any other text. */
export function parseHostPort(text: string): HostPort {
  const { ipv6, host = ipv6, port } = HOST_PORT.exec(text)?.groups ?? {}
  const number = Number(port)
  if (host === undefined || number > 65_535) {
    throw new InvalidArgumentError(
      `"${text}" is not an address: give HOST:PORT, such as 127.0.0.1:9092 or [::1]:9092`,
    )
  }
  return { host, port: number }
}

/**
 * Removes a listener name such as `SASL_SSL://` from an address. As in Kafka's Java client, that
 * prefix does not choose the protocol.
 */
export function withoutListener(text: string): string {
  return text.replace(/^[\w.-]+:\/\//, '')
}

/**
 * Returns the first `SSL` or `SASL_SSL` prefix among the addresses, if any. A user who writes one
 * expects the connection to be encrypted.
 */
export function findTlsProtocol(addresses: readonly string[]): string | undefined {
  return addresses.flatMap((each) => /^(?:SASL_)?SSL(?=:\/\/)/i.exec(each) ?? [])[0]
}

export function isHostPort(text: string): boolean {
  return HOST_PORT.test(text)
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
