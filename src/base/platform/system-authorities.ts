import tls from 'node:tls'
import { rootsOnly } from './trust.ts'

/**
 * The certificate authorities that this machine trusts, as PEM. Node alone trusts only the list that it was built with, which lacks
 * the authority of a company.
 */
export function systemAuthorities(): Buffer {
  const stores = ['bundled', 'system', 'extra'] as const
  // Windows also lists intermediate certificates that it does not trust by themselves, so only root
  // certificates may end a chain.
  return rootsOnly([...new Set(stores.flatMap((it) => tls.getCACertificates(it)))].join('\n'))
}

/** Whether the code of an error says that no trusted authority has signed a certificate. */
export function isUntrusted(code: string): boolean {
  return /SELF_SIGNED_CERT|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|^CERT_(SIGNATURE|UNTRUSTED)|^INVALID_(CA|PURPOSE)/.test(
    code,
  )
}
