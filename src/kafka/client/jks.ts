import { type Certificate, decrypt, parseJks } from 'jks-js'
import { X509Certificate } from 'node:crypto'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { SettingGetter } from './config-values.ts'
import { openWithAny, passwordSpellings } from './password-spellings.ts'

/** The SHA-1 at the end of a store covers its password and its contents. */
const DIGEST_BYTES = 20
const KEY_PASSWORD = 'ssl.key.password'

/**
 * The keys and certificates of a JKS store in PEM, or the reason why the store cannot be opened.
 */
export type JksContents =
  | { readonly pem: string }
  | { readonly problem: string; readonly needsConversion?: boolean }

/** A trusted certificate, or a key with its chain. */
interface Entry {
  readonly chain: readonly X509Certificate[]
  readonly protectedKey?: Buffer
}

/**
 * Reads what Java takes from a JKS store: the keys of a keystore with their chains, or else the first certificate of each entry.
 * As in Java, the digest is checked only if there is a password.
 *
 * @param store the prefix of its settings, such as `ssl.keystore`
 */
export function readJks(bytes: Buffer, get: SettingGetter, store: string): JksContents {
  const entries = entriesOf(bytes)
  if (entries === undefined) return { problem: 'it is a JKS store that is truncated or damaged' }
  const password = get(`${store}.password`)
  try {
    if (password !== undefined)
      openWithAny(passwordSpellings(password), (each) => parseJks(bytes, each))
  } catch {
    return { problem: `${store}.password is wrong, or the file is damaged` }
  }
  if (store.startsWith('ssl.key')) return keysOf(entries, get, store)
  return { pem: entries.flatMap(({ chain }) => chain.slice(0, 1)).join('') }
}

function entriesOf(bytes: Buffer): Entry[] | undefined {
  // The library does not notice that the last certificate is cut short, but parsing it does.
  const parsed = ({ value }: Certificate): X509Certificate => new X509Certificate(value)
  try {
    return parseJks(bytes.subarray(0, -DIGEST_BYTES), '').map((entry) =>
      'chain' in entry
        ? { chain: entry.chain.map(parsed), protectedKey: entry.protectedPrivateKey }
        : { chain: [parsed(entry.cert)] },
    )
  } catch {
    return undefined
  }
}

/**
 * Decrypts the keys of a keystore, and returns them with their chains in PEM. A key that cannot be
 * read is left out if there is another, because each may have its own password.
 */
function keysOf(entries: readonly Entry[], get: SettingGetter, store: string): JksContents {
  const password = get(KEY_PASSWORD) ?? get(`${store}.password`)
  const spellings = passwordSpellings(password ?? '')
  const failures: string[] = []
  let pem = ''
  for (const { chain, protectedKey } of entries) {
    if (protectedKey === undefined) continue
    try {
      // The library returns keys of some other types too, which TLS then cannot use.
      const type = chain[0]?.publicKey.asymmetricKeyType
      if (type === 'rsa' || type === 'ec')
        pem += openWithAny(spellings, (each) => decrypt(protectedKey, each)) + chain.join('')
      else failures.push(`its type is ${type}`)
    } catch (error) {
      failures.push(messageOf(error))
    }
  }
  if (pem !== '' || failures.length === 0) return { pem }
  if (failures.some((each) => each !== 'Cannot recover key')) {
    return { problem: 'kafkats reads only RSA and EC keys from JKS', needsConversion: true }
  }
  if (password === undefined) return { problem: `${store}.password is missing` }
  return { problem: `${KEY_PASSWORD} is ${get(KEY_PASSWORD) === undefined ? 'missing' : 'wrong'}` }
}
