import { isUtf8 } from 'node:buffer'

/**
 * Returns the strings to try as the password of a keystore or truststore, because the encoding of a
 * password outside ASCII is ambiguous. A properties file of Java is read as ISO 8859-1, although
 * most editors write UTF-8, and OpenSSL before 1.1 took each byte of UTF-8 for a character.
 */
export function passwordSpellings(password: string): string[] {
  const bytes = Buffer.from(password, 'latin1')
  const isMisread = bytes.toString('latin1') === password && isUtf8(bytes)
  const other = isMisread ? bytes.toString() : Buffer.from(password).toString('latin1')
  return other === password ? [password] : [password, other]
}

/**
 * Calls `open` with each password until one does not throw, and returns that result. If all fail,
 * throws the error of the first.
 */
export function openWithAny<Password, T>(
  passwords: readonly Password[],
  open: (password: Password) => T,
): T {
  const errors: unknown[] = []
  for (const password of passwords) {
    try {
      return open(password)
    } catch (error) {
      errors.push(error)
    }
  }
  throw errors[0]
}
