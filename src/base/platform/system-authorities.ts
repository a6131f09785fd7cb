import { readFileSync } from 'node:fs'
import tls from 'node:tls'
import { rootsOnly } from './trust.ts'

/** Where Debian, Red Hat, SUSE, and Alpine or macOS keep the authorities that they trust. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
]

/**
 * The certificate authorities that this machine trusts, as PEM. Node alone trusts only the list that it was built with, which lacks
 * the authority of a company. The key stores of macOS and Windows can be read from Node 22.15 on.
 */
export function systemAuthorities(): Buffer {
  const { SSL_CERT_FILE: own, NODE_EXTRA_CA_CERTS: extra } = process.env
  const { getCACertificates } = tls as { getCACertificates?: (type: 'system') => string[] }
  const bundle = [own, ...BUNDLES].map(textOf).find((text) => text !== '') ?? ''
  const stored = getCACertificates?.('system') ?? []
  // Windows also lists intermediates that it does not trust by themselves.
  return rootsOnly([...tls.rootCertificates, ...stored, bundle, textOf(extra)].join('\n'))
}

/** Whether the code of an error says that no trusted authority has signed a certificate. */
export function isUntrusted(code: string): boolean {
  return /SELF_SIGNED_CERT|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|^CERT_(SIGNATURE|UNTRUSTED)|^INVALID_(CA|PURPOSE)/.test(
    code,
  )
}

function textOf(path: string | undefined): string {
  try {
    return path === undefined ? '' : readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
