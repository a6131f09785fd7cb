import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { InvalidConfigError } from '../errors.ts'
import { isSystemError, messageOf, systemErrorReason } from '../platform/system-errors.ts'
import { type PemBlock, pemBlock, pemBlocks, pemText } from '../text/pem.ts'
import { shellQuoted } from '../text/shell-quoted.ts'
import { readSmallFile, readTextFile } from '../text/text-file.ts'
import type { ClientCertificate } from './credentials.ts'

/** Returns the value of a setting; undefined if it is missing or empty. */
export type Setting = (name: string) => string | undefined

type Store = 'ssl.truststore' | 'ssl.keystore'

/** The first bytes of Java's own formats, JKS and JCEKS. */
const JAVA_STORE = /^(feedfeed|cececece)/
/** PKCS#12 and a certificate in DER begin with a long SEQUENCE of ASN.1. */
const ASN1 = /^308[0-4]/

/**
 * The authorities of the `ssl.truststore.` settings as PEM; undefined without them.
 *
 * Kafka: common/security/ssl/DefaultSslEngineFactory.java
 * @throws InvalidConfigError
 */
export async function authoritiesOf(get: Setting): Promise<Buffer | undefined> {
  const blocks = await blocksOf(get, 'ssl.truststore', ['certificates'])
  if (blocks === undefined) return undefined
  const certificates = certificatesIn(blocks, 'ssl.truststore')
  return Buffer.from(certificates.map(String).join(''))
}

/**
 * The certificate and key of the `ssl.keystore.` settings; undefined without them.
 * @throws InvalidConfigError
 */
export async function certificateOf(get: Setting): Promise<ClientCertificate | undefined> {
  const blocks = await blocksOf(get, 'ssl.keystore', ['key', 'certificate.chain'])
  if (blocks === undefined) return undefined
  const key = keyIn(blocks, get('ssl.key.password'))
  const certificates = certificatesIn(blocks, 'ssl.keystore')
  // OpenSSL needs the client's own certificate first, and a store has any order.
  const own = certificates.find((each) => each.checkPrivateKey(key))
  if (own === undefined) throw new InvalidConfigError('ssl.keystore has no certificate for its key')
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

/** @param inline the settings that hold PEM themselves */
async function blocksOf(
  get: Setting,
  store: Store,
  inline: readonly string[],
): Promise<readonly PemBlock[] | undefined> {
  const texts = inline.flatMap((name) => get(`${store}.${name}`) ?? [])
  const location = get(`${store}.location`)
  if (location === undefined) return texts.length === 0 ? undefined : texts.flatMap(pemBlocks)
  const place = `${store}.location: ${location}`
  let bytes: Buffer
  try {
    bytes = readSmallFile(location)
  } catch (error) {
    if (!isSystemError(error)) throw error
    throw new InvalidConfigError(`${place} cannot be read: ${systemErrorReason(error)}`)
  }
  // The first bytes decide, because Java too reads PKCS#12 where the type is JKS, which is Kafka's default.
  const start = bytes.toString('hex', 0, 4)
  if (JAVA_STORE.test(start)) {
    const [from, to] = [location, `${location.replace(/\.\w+$/, '')}.p12`].map(shellQuoted)
    throw new InvalidConfigError(`${place} is a JKS store, and kafkats reads PKCS#12 and PEM`, {
      hint: `convert it with "keytool -importkeystore -srckeystore ${from} -destkeystore ${to} -deststoretype PKCS12", and name the new file there; Kafka's tools read that too`,
    })
  }
  if (!ASN1.test(start)) return pemBlocks(readTextFile(location))
  const password = get(`${store}.password`)
  try {
    return await blocksOfPkcs12(bytes, password ?? '')
  } catch (error) {
    const reason = /password|decrypt/i.test(messageOf(error))
      ? `${store}.password is ${password === undefined ? 'missing' : 'wrong'}`
      : 'it is neither PKCS#12 nor PEM'
    throw new InvalidConfigError(`${place} cannot be opened: ${reason}`)
  }
}

/** Node's own reader refuses a store without a key, as every truststore is, and the ciphers of Java 8. */
async function blocksOfPkcs12(bytes: Buffer, password: string): Promise<PemBlock[]> {
  const { asn1, pkcs12, pki } = (await import('node-forge')).default
  const store = pkcs12.pkcs12FromAsn1(asn1.fromDer(bytes.toString('latin1')), password)
  return store.safeContents
    .flatMap(({ safeBags }) => safeBags)
    .map(({ type, cert, key, asn1: unparsed }) => {
      // The library parses RSA, and leaves the other algorithms as they are.
      const value = cert
        ? pki.certificateToAsn1(cert)
        : key
          ? pki.wrapRsaPrivateKey(pki.privateKeyToAsn1(key))
          : unparsed
      const base64 = Buffer.from(asn1.toDer(value).getBytes(), 'latin1').toString('base64')
      return pemBlock(type === pki.oids['certBag'] ? 'CERTIFICATE' : 'PRIVATE KEY', base64)
    })
}

function certificatesIn(blocks: readonly PemBlock[], store: Store): X509Certificate[] {
  const found = blocks.filter(({ label }) => label.endsWith('CERTIFICATE'))
  if (found.length === 0) throw new InvalidConfigError(`${store} holds no certificate`)
  try {
    return found.map(({ text }) => new X509Certificate(text))
  } catch {
    throw new InvalidConfigError(`${store} holds a certificate that cannot be read`)
  }
}

function keyIn(blocks: readonly PemBlock[], passphrase: string | undefined): KeyObject {
  const key = pemText(blocks.filter(({ label }) => label.endsWith('PRIVATE KEY')).slice(0, 1))
  if (key === '') throw new InvalidConfigError('ssl.keystore holds no private key')
  try {
    return createPrivateKey({ key, passphrase: passphrase ?? '' })
  } catch {
    const reason = key.includes('ENCRYPTED')
      ? `ssl.key.password is ${passphrase === undefined ? 'missing' : 'wrong'}`
      : 'it is damaged'
    throw new InvalidConfigError(`the private key of ssl.keystore cannot be read: ${reason}`)
  }
}
