import { readFileSync } from 'node:fs'
import tls from 'node:tls'
import { onTestFinished, vi } from 'vitest'

/** Adds a certificate to those of the system until the test ends. Node reads `SSL_CERT_FILE` only once. */
export function trustOnSystem(file: string): void {
  const real = tls.getCACertificates
  const spy = vi
    .spyOn(tls, 'getCACertificates')
    .mockImplementation((type) => (type === 'system' ? [readFileSync(file, 'utf8')] : real(type)))
  onTestFinished(() => spy.mockRestore())
}
