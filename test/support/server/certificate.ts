import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Certificate {
  readonly certFile: string
  readonly keyFile: string
  readonly cert: Buffer
  readonly key: Buffer
}

/** Makes a certificate that is signed by itself, by default for localhost, server.test and 127.0.0.1. */
export function makeCertificate(
  dir: string,
  type: 'ec' | 'rsa' = 'ec',
  altNames = 'DNS:localhost,DNS:server.test,IP:127.0.0.1',
): Certificate {
  const [certFile, keyFile] = [join(dir, 'cert.pem'), join(dir, 'key.pem')]
  const names = ['-subj', '/CN=localhost', '-addext', `subjectAltName=${altNames}`]
  const option = type === 'ec' ? 'ec_paramgen_curve:prime256v1' : 'rsa_keygen_bits:2048'
  const key = ['-newkey', type, '-pkeyopt', option, '-nodes']
  execFileSync(
    'openssl',
    ['req', '-x509', ...key, '-keyout', keyFile, '-out', certFile, '-days', '7', ...names],
    { stdio: 'ignore' },
  )
  return { certFile, keyFile, cert: readFileSync(certFile), key: readFileSync(keyFile) }
}
