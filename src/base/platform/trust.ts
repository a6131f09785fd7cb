/**
 * Decides at which certificates a TLS server's chain may end. Java accepts a chain that ends at any
 * certificate of its truststore, whereas OpenSSL by default requires a self-signed root. These
 * functions give Java's behaviour where that is safe.
 */
import type { SecureContextOptions } from 'node:tls'

/**
 * The marker line of {@link rootsOnly}. OpenSSL skips text between certificates, so the marker can
 * travel with the PEM.
 */
const ROOTS_ONLY = '# Only the roots are trusted.\n'
/**
 * Matches the DER, in hex, of a key usage or Netscape certificate type extension whose bit for
 * signing certificates is set.
 */
const SIGNS = /(0603551d0f|06096086480186f8420101)(0101..)?04..03.....[4-7c-f]/
/** The DER, in hex, of the object identifier of the basic constraints extension. */
const BASIC_CONSTRAINTS = '0603551d13'

/**
 * Marks a PEM bundle so that only its root certificates are trusted, while the others only complete
 * a chain.
 */
export function rootsOnly(pem: string): Buffer {
  return Buffer.from(ROOTS_ONLY + pem)
}

/**
 * Returns the TLS options that trust the certificates in `ca`. As in Java, a server's chain may end
 * at any of them, unless `ca` is marked by {@link rootsOnly} or contains a certificate that
 * {@link posesAsAuthority}.
 */
export function trustOptions(ca: Buffer): SecureContextOptions {
  const pem = String(ca)
  const needsRoot = pem.includes(ROOTS_ONLY) || pem.split('-----').some(posesAsAuthority)
  return { ca, allowPartialTrustChain: !needsRoot }
}

/**
 * Whether a certificate claims that it may sign others, but has no basic constraints. OpenSSL
 * accepts such a certificate at the end of a chain, and Java does not. The DER is searched because
 * Node does not expose these extensions.
 */
function posesAsAuthority(base64: string): boolean {
  const der = Buffer.from(base64, 'base64').toString('hex')
  return SIGNS.test(der) && !der.includes(BASIC_CONSTRAINTS)
}
