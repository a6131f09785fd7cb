/**
 * Decrypts the remote segments of Aiven's tiered storage plug-in. It encrypts each segment with a
 * data key of its own, which is stored in the manifest, encrypted with RSA-OAEP (SHA3-512). An
 * encrypted chunk or index consists of a 12-byte IV, the AES-256-GCM ciphertext, and a 16-byte tag.
 *
 * Aiven: RsaEncryptionProvider.java, AesEncryptionProvider.java
 */
import { createDecipheriv, createPrivateKey, type KeyObject, privateDecrypt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { StoreError } from '../../base/errors.ts'
import { systemErrorReason } from '../../base/platform/system-errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

const IV_BYTES = 12
const TAG_BYTES = 16
const DATA_KEY_BYTES = 32

/** The number of bytes that encryption adds to a chunk or an index. */
export const ENCRYPTION_OVERHEAD_BYTES = IV_BYTES + TAG_BYTES

/** The encryption settings in a segment's manifest. */
export interface Encryption {
  readonly keyId: string
  /** The segment's own key, encrypted with the key of `keyId`. */
  readonly dataKey: Buffer
  /** The additional authenticated data of each chunk and index. */
  readonly aad: Buffer
}

/** The private keys that the user has given, by their ids. */
export class RemoteKeys {
  readonly #keys = new Map<string, { readonly key: KeyObject; readonly file: string }>()

  /**
   * Reads the keys. Throws StoreError for a file that contains no private key.
   * @param files the paths of the key files, keyed by key id
   */
  constructor(files: ReadonlyMap<string, string>) {
    for (const [id, file] of files) this.#keys.set(id, { key: readKey(file), file })
  }

  /**
   * Decrypts the data key of a segment. Throws StoreError if the private key is missing or wrong.
   * @param object the name of the segment's object, for errors
   */
  dataKeyOf({ keyId, dataKey }: Encryption, object: string): Buffer {
    const given = this.#keys.get(keyId)
    if (given === undefined) {
      const others =
        this.#keys.size === 0 ? '' : `; the given keys are ${[...this.#keys.keys()].join(', ')}`
      throw new StoreError(
        `${object} is encrypted with the key ${keyId}, which is missing${others}`,
        {
          file: object,
          hint: `name the file of its private key with --remote-key ${shellQuoted(`${keyId}=FILE`)}`,
        },
      )
    }
    let cause: unknown
    try {
      const key = privateDecrypt({ key: given.key, oaepHash: 'sha3-512' }, dataKey)
      if (key.length === DATA_KEY_BYTES) return key
    } catch (error) {
      cause = error
    }
    throw new StoreError(`${given.file} is the wrong key: it does not decrypt ${object}`, {
      file: object,
      hint: `name the private key that the broker has as rsm.config.encryption.key.pairs.${keyId}.private.key.file`,
      cause,
    })
  }
}

function readKey(file: string): KeyObject {
  let pem: string
  try {
    pem = readFileSync(file, 'utf8')
  } catch (cause) {
    throw new StoreError(`cannot read the key ${file}: ${systemErrorReason(cause)}`, {
      file,
      cause,
    })
  }
  try {
    // An empty passphrase keeps OpenSSL from prompting for one. Trimming also removes a byte order
    // mark.
    return createPrivateKey({ key: pem.trim(), passphrase: '' })
  } catch (cause) {
    const what = pem.includes('PUBLIC KEY')
      ? 'a public key'
      : pem.includes('ENCRYPTED')
        ? 'a key with a passphrase'
        : 'no private key'
    throw new StoreError(`${file} holds ${what}`, {
      file,
      hint: 'the file must begin with -----BEGIN PRIVATE KEY-----',
      cause,
    })
  }
}

/** Decrypts a chunk or an index. Returns undefined if it fails authentication. */
export function decrypt(piece: Buffer, dataKey: Buffer, aad: Buffer): Buffer | undefined {
  if (piece.length < ENCRYPTION_OVERHEAD_BYTES) return undefined
  const decipher = createDecipheriv('aes-256-gcm', dataKey, piece.subarray(0, IV_BYTES))
  decipher.setAAD(aad).setAuthTag(piece.subarray(-TAG_BYTES))
  const plain = decipher.update(piece.subarray(IV_BYTES, -TAG_BYTES))
  try {
    decipher.final()
  } catch {
    return undefined
  }
  return plain
}
