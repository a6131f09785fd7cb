import { InvalidArgumentError } from '../../base/errors.ts'

/** The destination to which `kafkats stream --to` sends the raw bytes of a log. */
export type StreamEndpoint =
  | { readonly kind: 'tcp'; readonly host: string; readonly port: number }
  | { readonly kind: 'unix'; readonly path: string }
  | { readonly kind: 'stdout' }

const TCP =
  /^tcp:\/\/(?:\[(?<ipv6>[0-9a-f:.]+(?:%[\w.-]+)?)\]|(?<host>[^\s:/?#@[\]]+)):(?<port>\d{1,5})$/i

/**
 * Parses `tcp://HOST:PORT`, `tcp://[::1]:9000`, `unix:PATH`, or `-` for stdout. Throws
 * InvalidArgumentError for any other text.
 */
export function parseEndpoint(text: string): StreamEndpoint {
  if (text === '-') return { kind: 'stdout' }
  if (text.startsWith('unix:') && text.length > 5) return { kind: 'unix', path: text.slice(5) }
  const { ipv6, host = ipv6, port } = TCP.exec(text)?.groups ?? {}
  const number = Number(port)
  if (host !== undefined && number >= 1 && number <= 65_535) {
    return { kind: 'tcp', host, port: number }
  }
  throw new InvalidArgumentError(
    `"${text}" is not an address to send to: give tcp://HOST:PORT, unix:PATH, or - for stdout`,
  )
}
