/**
 * Detects, for `--latest-per-key`, that the keys of a topic were written with several schemas. A
 * stored key begins with its schema or that schema's id, here called its prefix. After a schema
 * change, the same primary key therefore has other bytes, and may be in another partition, so
 * comparing the stored bytes would give it two rows.
 */
import { hasBytesAt } from '../../base/bytes/has-bytes-at.ts'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'

/**
 * The length of a key's prefix, by the key's first byte: 0 for Confluent's schema id, 1 for its
 * GUID, and 3 for the header of AWS Glue.
 */
const PREFIX_BYTES: readonly (number | undefined)[] = [5, 17, undefined, 18]
const OPEN_OBJECT = 0x7b
/** Matches the prefix of a key in the JSON envelope of Kafka Connect, up to its payload. */
const ENVELOPE = /^\{\s*"schema"\s*:[^]*?"payload"\s*:/
const SCHEMA_FIRST = Buffer.from('{"schema"')
const SCHEMA_DECODERS = /(?:^|:)(?:avro|protobuf|json-schema|schema|connect|debezium)$/i
/** Matches the decoders whose keys are known to have no schema prefix. */
const SCHEMALESS_DECODERS =
  /(?:^|:)(?:int|long|double|uuid|hex|checkpoints|offset-syncs|heartbeats)$/i
/**
 * The maximum number of different prefixes. Keys with more are binary data that only looks like
 * schema ids.
 */
const MAX_SCHEMAS = 16
const LONG_BYTES = 8

/**
 * Whether the decoder of that name reads the schema prefix, and leaves it out of the decoded key.
 */
export function readsSchemas(decoder = ''): boolean {
  return SCHEMA_DECODERS.test(decoder)
}

/** Collects the schema prefixes of one topic's stored keys, and says whether there are several. */
export class KeySchemas {
  /**
   * The keys that have changed this object's state. Showing only these to another instance, such as
   * one in another thread, has the same effect as showing it all keys.
   */
  readonly significantKeys: Uint8Array[] = []
  /**
   * Whether the key decoder says that the keys have schemas. Otherwise they count as having schemas
   * only if all of them seem to.
   */
  readonly #expectsSchemas: boolean
  readonly #prefixes: Buffer[] = []
  /** Whether further keys cannot change the answer. */
  #isDone: boolean
  /** Whether a key without a schema prefix was seen, although the key decoder reads schemas. */
  #hasBareKeys = false
  /**
   * Whether all keys have eight bytes. `#areAllVarints` says whether the last three bytes of all
   * such keys form one varint.
   */
  #areAllLongs = true
  #areAllVarints = true

  constructor(topic: string, keyDecoder = '') {
    this.#expectsSchemas = readsSchemas(keyDecoder)
    this.#isDone = isKafkaInternalTopic(topic) || SCHEMALESS_DECODERS.test(keyDecoder)
  }

  /**
   * Takes in a stored key that is not null. It allocates nothing for a prefix that it has seen
   * before.
   */
  see(bytes: Buffer, start = 0, length = bytes.length): void {
    if (this.#isDone) return
    const before = this.#changeCount
    this.#see(bytes, start, length)
    if (this.#changeCount !== before)
      this.significantKeys.push(lastingCopy(bytes.subarray(start, start + length)))
  }

  /** A number that changes whenever a key changes this object's state. */
  get #changeCount(): number {
    if (this.#isDone) return -1
    const kinds = this.#prefixes.length + Number(this.#hasBareKeys)
    return kinds + Number(!this.#areAllLongs) + Number(!this.#areAllVarints)
  }

  #see(bytes: Buffer, start: number, length: number): void {
    if (length !== LONG_BYTES) this.#areAllLongs = false
    else this.#areAllVarints &&= (bytes.readInt32BE(start + 4) & 0x808080) === 0x808000
    for (const prefix of this.#prefixes)
      if (prefix.length <= length && hasBytesAt(bytes, start, prefix)) return
    // Searching each plain JSON key for Connect's schema envelope would take longer than the rest
    // of the read.
    if (
      this.#hasBareKeys &&
      bytes[start] === OPEN_OBJECT &&
      !hasBytesAt(bytes, start, SCHEMA_FIRST)
    )
      return
    // A new prefix is remembered. Any other key is a bare key if the decoder expects schemas.
    // Without such a decoder, it shows that the earlier prefixes were a coincidence, unless they
    // are JSON envelopes.
    const prefix = this.#findPrefix(bytes.subarray(start, start + length))
    if (prefix !== undefined && this.#prefixes.length < MAX_SCHEMAS)
      this.#prefixes.unshift(Buffer.from(prefix))
    else if (this.#expectsSchemas) {
      this.#hasBareKeys = true
      this.#isDone = this.areSeveral
    } else {
      this.#isDone = true
      if (!this.#isCertain) this.#prefixes.length = 0
    }
  }

  /** Whether the keys so far have several schemas, or some have one and others none. */
  get areSeveral(): boolean {
    if (this.#expectsSchemas) return this.#prefixes.length + Number(this.#hasBareKeys) > 1
    // Plain `long` keys are no schemas, although a large one begins like an id. An id followed by
    // an Avro number of three bytes has eight bytes too, and is told apart by its varint.
    const areNumbers = this.#areAllLongs && !this.#areAllVarints
    // A windowed key of Kafka Streams that begins with an `int` looks like an id that is a multiple
    // of 256.
    const areWindowed = this.#prefixes.every((it) => it[0] === 0 && it[4] === 0)
    return this.#prefixes.length > 1 && !areNumbers && !areWindowed
  }

  /**
   * Returns the length of the prefix with which a stored key begins; 0 unless it is one of the
   * prefixes that were seen.
   */
  readonly schemaBytesOf = (bytes: Buffer, start: number, length: number): number => {
    for (const prefix of this.#prefixes)
      if (prefix.length <= length && hasBytesAt(bytes, start, prefix)) return prefix.length
    return 0
  }

  /** The Confluent schema ids among the prefixes, in rising order. */
  get ids(): number[] {
    const ids = this.#prefixes.flatMap((it) => (it[0] === 0 ? it.readInt32BE(1) : []))
    return ids.sort((a, b) => a - b)
  }

  /** Whether the latest prefix is a JSON envelope, which cannot be a coincidence. */
  get #isCertain(): boolean {
    return this.#prefixes[0]?.[0] === OPEN_OBJECT
  }

  #findPrefix(key: Buffer): Buffer | undefined {
    const isJson = key[0] === OPEN_OBJECT
    const size = isJson
      ? ENVELOPE.exec(key.toString('latin1'))?.[0].length
      : PREFIX_BYTES[key[0] ?? -1]
    if (size === undefined || size >= key.length) return undefined
    // Without a decoder, only a likely id counts: it is small but not 0. In other binary keys, a
    // length is followed by text.
    const isLikely =
      isJson || (key[0] !== 1 && key[1] === 0 && (key[0] !== 0 || key.readInt32BE(1) !== 0))
    return this.#expectsSchemas || isLikely ? key.subarray(0, size) : undefined
  }
}
