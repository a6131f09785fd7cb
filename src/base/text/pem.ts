const BLOCK = /-----BEGIN\s*([A-Z0-9][A-Z0-9 ]*)-----([^]*?)-----END\s*[A-Z0-9 ]*-----/g

/** A certificate or a key of a PEM text. */
export interface PemBlock {
  /** The text after `BEGIN`, such as `CERTIFICATE` or `ENCRYPTED PRIVATE KEY`. */
  readonly label: string
  /** The whole block with the line ends that OpenSSL needs. */
  readonly text: string
}

/**
 * Returns the blocks of a PEM text, accepting any whitespace between their parts. PEM in a
 * properties file has no line ends, because a backslash that continues a line removes them.
 *
 * Kafka: common/security/ssl/DefaultSslEngineFactory.java, PemParser
 */
export function pemBlocks(text: string): PemBlock[] {
  return Array.from(text.matchAll(BLOCK), ([whole, label = '', body = '']) =>
    // The headers of OpenSSL's old encrypted keys need their lines as they are.
    body.includes(':') ? { label, text: `${whole}\n` } : pemBlock(label, body.replace(/\s/g, '')),
  )
}

export function pemBlock(label: string, base64: string): PemBlock {
  const lines = base64.replace(/.{1,64}/g, '$&\n')
  return { label, text: `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n` }
}

export function pemText(blocks: readonly PemBlock[]): string {
  return blocks.map(({ text }) => text).join('')
}
