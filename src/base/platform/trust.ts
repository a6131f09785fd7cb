import type { SecureContextOptions } from 'node:tls'

/** OpenSSL skips text between certificates, so this mark can go wherever they are passed. */
const ROOTS_ONLY = '# Only the roots are trusted.\n'
/** The DER of a key usage or a Netscape type, in hex, whose bit for signing certificates is set. */
const SIGNS = /(0603551d0f|06096086480186f8420101)(0101..)?04..03.....[4-7c-f]/
const BASIC_CONSTRAINTS = '0603551d13'

/** Marks certificates of which the roots are trusted, while the others only complete a chain. */
export function rootsOnly(pem: string): Buffer {
  return Buffer.from(ROOTS_ONLY + pem)
}

/**
 * As in Java, a server's chain may end at any certificate of `ca`, unless that is
 * {@link rootsOnly}.
 */
export function trustOptions(ca: Buffer): SecureContextOptions {
  const pem = String(ca)
  const needsRoot = pem.includes(ROOTS_ONLY) || pem.split('-----').some(posesAsAuthority)
  return { ca, allowPartialTrustChain: !needsRoot }
}

/**
 * OpenSSL lets the last certificate of a chain sign others even without basic constraints, which
 * Java does not. Node does not show these extensions.
 */
function posesAsAuthority(base64: string): boolean {
  const der = Buffer.from(base64, 'base64').toString('hex')
  return SIGNS.test(der) && !der.includes(BASIC_CONSTRAINTS)
}
