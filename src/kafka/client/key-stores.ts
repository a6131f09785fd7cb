/**
 * Loads the trusted authorities and the client certificates that a client's properties file names,
 * from JKS, PKCS#12 or PEM, and converts them to PEM for Node's TLS.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type Forge from 'node-forge'
import { InvalidConfigError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { isSystemError, messageOf, systemErrorReason } from '../../base/platform/system-errors.ts'
import { rootsOnly } from '../../base/platform/trust.ts'
import { type PemBlock, pemBlock, pemBlocks } from '../../base/text/pem.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { decodeTextFile, readSmallFile } from '../../base/text/text-file.ts'
import type { SettingGetter } from './config-values.ts'
import type { ClientCertificate } from './credentials.ts'
import { openWithAny, passwordSpellings } from './password-spellings.ts'

/**
 * The PEM blocks that the settings with one prefix contain, or that the file which they name
 * contains.
 */
interface Store {
  /** The prefix of the settings, such as `ssl.keystore`. */
  readonly name: string
  readonly blocks: readonly StoreBlock[]
}

interface StoreBlock extends PemBlock {
  /**
   * Whether Java would not trust this certificate. In PKCS#12, it trusts only a key's own
   * certificate and those that are marked as trusted.
   */
  readonly isUntrusted?: boolean
}

/** The first bytes of Java's own formats. */
const [JKS, JCEKS] = ['feedfeed', 'cececece']
/** PKCS#12 and a certificate in DER begin with a long SEQUENCE of ASN.1. */
const ASN1 = /^308[0-4]/
/** The attribute with which keytool marks a certificate in PKCS#12 as trusted. */
const TRUSTED_KEY_USAGE = '2.16.840.1.113894.746875.1.1'

/**
 * Returns the certificate authorities of the `ssl.truststore.` settings, or else of librdkafka's,
 * as PEM. Returns undefined if there are no such settings.
 *
 * Kafka: common/security/ssl/DefaultSslEngineFactory.java
 * @throws InvalidConfigError
 */
export async function authoritiesOf(
  get: SettingGetter,
  librdkafkaPrefix = 'ssl.ca',
): Promise<Buffer | undefined> {
  const store =
    (await storeOf(get, 'ssl.truststore', ['certificates'])) ??
    // The location `probe` tells librdkafka to use the authorities of the system.
    (get(`${librdkafkaPrefix}.location`) === 'probe'
      ? undefined
      : await storeOf(get, librdkafkaPrefix, ['pem']))
  return store && trustedIn(store)
}

/**
 * Returns the certificates of a store to trust, in PEM. Every self-signed root is trusted. Any
 * other certificate that Java would not trust serves only as an intermediate on the way to a root.
 */
function trustedIn(store: Store): Buffer {
  const all = certificatesIn(store)
  const isRoot = (each: X509Certificate): boolean =>
    each.subject === each.issuer && each.verify(each.publicKey)
  const texts = new Set(store.blocks.filter((each) => !each.isUntrusted).map(({ text }) => text))
  const trusted = all.filter((each) => texts.has(String(each)) || isRoot(each))
  // The other certificates are needed if none is trusted, or if some are untrusted and the store
  // has a root to which they can lead.
  const needsRest = trusted.length === 0 || (trusted.length < all.length && all.some(isRoot))
  return needsRest ? rootsOnly(all.join('')) : Buffer.from(trusted.join(''))
}

/**
 * Returns each usable key of the `ssl.keystore.` settings, or else of librdkafka's, with its
 * certificate chain. The result is empty if there are no such settings.
 * @throws InvalidConfigError
 */
export async function certificatesOf(get: SettingGetter): Promise<ClientCertificate[]> {
  const keystore = await storeOf(get, 'ssl.keystore', ['key', 'certificate.chain'])
  const keys = keystore ?? (await storeOf(get, 'ssl.key', ['pem']))
  if (keys === undefined) return []
  const usable = keysIn(keys, get('ssl.key.password'))
  const store = keystore ?? (await storeOf(get, 'ssl.certificate', ['pem']))
  if (store === undefined) throw new InvalidConfigError('ssl.certificate.location is missing')
  const certificates = certificatesIn(store)
  const found = usable.flatMap((key) => certificateOf(key, certificates) ?? [])
  if (found.length > 0) return found
  throw new InvalidConfigError(`${store.name} has no certificate for its key`)
}

function certificateOf(
  key: KeyObject,
  certificates: readonly X509Certificate[],
): ClientCertificate | undefined {
  // OpenSSL needs the client's own certificate first, and a store has any order.
  const own = certificates.find((each) => each.checkPrivateKey(key))
  if (own === undefined) return undefined
  const chain = [own]
  for (let last: X509Certificate | undefined = own; last !== undefined;) {
    const issued: X509Certificate = last
    last = certificates.find((each) => !chain.includes(each) && issued.checkIssued(each))
    if (last !== undefined) chain.push(last)
  }
  return {
    cert: chain.map(String).join(''),
    key: String(key.export({ type: 'pkcs8', format: 'pem' })),
  }
}

/**
 * Loads the store whose settings have the prefix `name`. Returns undefined if it is not configured.
 * @param inline the suffixes of the settings whose values are PEM text, which are used if there is
 * no `location`
 */
async function storeOf(
  get: SettingGetter,
  name: string,
  inline: readonly string[],
): Promise<Store | undefined> {
  const texts = inline.flatMap((each) => get(`${name}.${each}`) ?? [])
  const location = get(`${name}.location`)
  if (location !== undefined) return { name, blocks: await blocksAt(location, get, name) }
  return texts.length === 0 ? undefined : { name, blocks: texts.flatMap(pemBlocks) }
}

async function blocksAt(
  location: string,
  get: SettingGetter,
  store: string,
): Promise<StoreBlock[]> {
  const place = `${store}.location: ${location}`
  let bytes: Buffer
  try {
    if (store.endsWith('.ca') && statSync(location).isDirectory())
      return blocksOfDirectory(location)
    bytes = readSmallFile(location)
  } catch (error) {
    throwIfMachineFailure(error)
    if (!isSystemError(error)) throw error
    throw new InvalidConfigError(`${place} cannot be read: ${systemErrorReason(error)}`)
  }
  // The first bytes decide, because Java too reads PKCS#12 where the type is JKS, which is Kafka's default.
  const start = bytes.toString('hex', 0, 4)
  if (start === JCEKS) {
    throw new InvalidConfigError(
      `${place} is a JCEKS store, and kafkats reads JKS, PKCS#12 and PEM`,
      {
        hint: conversionHint(location),
      },
    )
  }
  if (start === JKS) {
    const found = (await import('./jks.ts')).readJks(bytes, get, store)
    if ('pem' in found) return pemBlocks(found.pem)
    throw new InvalidConfigError(`${place} cannot be opened: ${found.problem}`, {
      hint: found.needsConversion === true ? conversionHint(location) : undefined,
    })
  }
  if (!ASN1.test(start)) return pemBlocks(decodeTextFile(bytes, location))
  const password = get(`${store}.password`)
  try {
    return await blocksOfPkcs12(bytes, password ?? '')
  } catch (error) {
    const reason = /password|decrypt/i.test(messageOf(error))
      ? `${store}.password is ${password === undefined ? 'missing' : 'wrong'}`
      : 'it is damaged, or is not JKS, PKCS#12 or PEM'
    throw new InvalidConfigError(`${place} cannot be opened: ${reason}`)
  }
}

function conversionHint(location: string): string {
  const [from, to] = [location, `${location.replace(/\.\w+$/, '')}.p12`].map(shellQuoted)
  return `convert it with "keytool -importkeystore -srckeystore ${from} -destkeystore ${to} -deststoretype PKCS12", and name the new file there; Kafka's tools read that too`
}

/**
 * Reads a directory of certificate authorities. OpenSSL finds them by the links that `openssl
 * rehash` makes, and trusts no other file there.
 */
function blocksOfDirectory(dir: string): PemBlock[] {
  return readdirSync(dir)
    .filter((name) => /^[0-9a-f]{8}\.\d+$/.test(name) && existsSync(join(dir, name)))
    .flatMap((name) => pemBlocks(readSmallFile(join(dir, name)).toString('latin1')))
}

/**
 * Reads a PKCS#12 store with node-forge. Node's own reader refuses a store without a key, as every
 * truststore is, and the ciphers of Java 8.
 */
async function blocksOfPkcs12(bytes: Buffer, password: string): Promise<StoreBlock[]> {
  const forge = (await import('node-forge')).default
  const { asn1, pki } = forge
  // The library drops the attributes that it has no name for.
  pki.oids[TRUSTED_KEY_USAGE] = 'trustedKeyUsage'
  const store = openWithAny(passwordSpellings(password), (text) =>
    // PBES2 takes bytes: UTF-8 in Java and OpenSSL, or those that a terminal with another charset has given to OpenSSL.
    openWithAny([...new Set([Buffer.from(text).toString('latin1'), text])], (forPbes2) =>
      readPkcs12(forge, bytes, { text, forPbes2 }),
    ),
  )
  const bags = store.safeContents
    .flatMap(({ safeBags }) => safeBags)
    .map((bag) => {
      const { localKeyId, trustedKeyUsage } = bag.attributes as Record<string, string[] | undefined>
      return {
        ...bag,
        isKey: bag.type !== pki.oids['certBag'],
        keyId: localKeyId?.[0],
        trustedKeyUsage,
      }
    })
  return bags.map(({ isKey, keyId, trustedKeyUsage, cert, key, asn1: unparsed }) => {
    // The library parses RSA, and leaves the other algorithms as they are.
    const value = cert
      ? pki.certificateToAsn1(cert)
      : key
        ? pki.wrapRsaPrivateKey(pki.privateKeyToAsn1(key))
        : unparsed
    const base64 = Buffer.from(asn1.toDer(value).getBytes(), 'latin1').toString('base64')
    if (isKey) return pemBlock('PRIVATE KEY', base64)
    const hasKey = keyId !== undefined && bags.some((each) => each.isKey && each.keyId === keyId)
    return { ...pemBlock('CERTIFICATE', base64), isUntrusted: !hasKey && !trustedKeyUsage }
  })
}

/**
 * Parses and decrypts a PKCS#12 store. The MAC and the old ciphers take the characters of a
 * password (RFC 7292), and PBES2 takes its bytes (RFC 8018). node-forge has one argument for both,
 * so its PBES2 function is patched during the call to get the bytes.
 */
function readPkcs12(
  { asn1, pkcs12, pki }: typeof Forge,
  bytes: Buffer,
  password: { readonly text: string; readonly forPbes2: string },
): Forge.pkcs12.Pkcs12Pfx {
  const { pbe } = pki as unknown as { pbe: { getCipherForPBES2: (...all: unknown[]) => unknown } }
  const original = pbe.getCipherForPBES2
  pbe.getCipherForPBES2 = (oid, params, _, ...rest) =>
    original(oid, params, password.forPbes2, ...rest)
  try {
    return pkcs12.pkcs12FromAsn1(asn1.fromDer(bytes.toString('latin1')), password.text)
  } finally {
    pbe.getCipherForPBES2 = original
  }
}

function certificatesIn({ name, blocks }: Store): X509Certificate[] {
  const found = blocks.filter(({ label }) => label.endsWith('CERTIFICATE'))
  if (found.length === 0) throw new InvalidConfigError(`${name} holds no certificate`)
  try {
    // Each key of a store has its own copy of the chain.
    return Array.from(new Set(found.map(({ text }) => text)), (text) => new X509Certificate(text))
  } catch {
    throw new InvalidConfigError(`${name} holds a certificate that cannot be read`)
  }
}

/**
 * Parses the private keys of a store. A key that cannot be read is left out if there is another,
 * because each may have its own password.
 */
function keysIn({ name, blocks }: Store, passphrase: string | undefined): KeyObject[] {
  const texts = blocks.filter(({ label }) => label.endsWith('PRIVATE KEY')).map(({ text }) => text)
  if (texts.length === 0) throw new InvalidConfigError(`${name} holds no private key`)
  const keys = texts.flatMap((key) => {
    try {
      return openWithAny(passwordSpellings(passphrase ?? ''), (each) =>
        createPrivateKey({ key, passphrase: each }),
      )
    } catch {
      return []
    }
  })
  if (keys.length > 0) return keys
  const reason = texts.some((key) => key.includes('ENCRYPTED'))
    ? `ssl.key.password is ${passphrase === undefined ? 'missing' : 'wrong'}`
    : 'it is damaged'
  throw new InvalidConfigError(`the private key of ${name} cannot be read: ${reason}`)
}
