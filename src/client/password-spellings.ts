import { isUtf8 } from 'node:buffer'

/**
 * The texts that a password of a store may stand for, of which the store shows the right one. A file of Java is read as
 * ISO 8859-1, although most editors write UTF-8, and OpenSSL before 1.1 took each byte of UTF-8 for a letter.
 */
export function passwordSpellings(password: string): string[] {
  const bytes = Buffer.from(password, 'latin1')
  const isMisread = bytes.toString('latin1') === password && isUtf8(bytes)
  const other = isMisread ? bytes.toString() : Buffer.from(password).toString('latin1')
  return other === password ? [password] : [password, other]
}

/** The result of the first password with which `open` does not throw. Otherwise it throws the error of the first one. */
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
