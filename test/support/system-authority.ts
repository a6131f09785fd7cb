import { readFileSync } from 'node:fs'
import tls from 'node:tls'
import { onTestFinished, vi } from 'vitest'

/**
 * Makes a certificate that of the system until the test ends. Node reads `SSL_CERT_FILE` only once.
 * Node's own list keeps one authority, because each client takes 50 ms to parse them all.
 */
export function trustOnSystem(file: string): void {
  const real = tls.getCACertificates
  const spy = vi
    .spyOn(tls, 'getCACertificates')
    .mockImplementation((type) =>
      type === 'system' ? [readFileSync(file, 'utf8')] : real(type).slice(0, 1),
    )
  onTestFinished(() => spy.mockRestore())
}
