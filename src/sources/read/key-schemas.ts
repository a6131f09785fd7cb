import { isAt } from '../../base/bytes/is-at.ts'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'

/** By their first byte: Confluent's id, its GUID, and the header of AWS Glue. */
const PREFIX_BYTES: readonly (number | undefined)[] = [5, 17, undefined, 18]
const OPEN_OBJECT = 0x7b
const ENVELOPE = /^\{\s*"schema"\s*:[^]*?"payload"\s*:/
const SCHEMA_FIRST = Buffer.from('{"schema"')
const READS_SCHEMAS = /(?:^|:)(?:avro|protobuf|json-schema|schema|connect|debezium)$/i
const READS_OTHERS = /(?:^|:)(?:int|long|double|uuid|hex|checkpoints|offset-syncs|heartbeats)$/i
/** Keys with more different beginnings are binary data that only looks like ids. */
const MAX_SCHEMAS = 16
const LONG_BYTES = 8

/** Whether a decoder of that name leaves the schema out of what it gives. */
export function readsSchemas(decoder = ''): boolean {
  return READS_SCHEMAS.test(decoder)
}

/**
 * Notices that the keys of one topic have several schemas. A stored key begins with its schema or
 * its id, so the same primary key has other bytes after a change, and maybe another partition.
 */
export class KeySchemas {
  /** The keys that have shown something new. They stand for all that it has seen. */
  readonly telling: Uint8Array[] = []
  /** Without a decoder that says so, the keys count as having schemas only if all of them seem to. */
  readonly #isKnown: boolean
  readonly #prefixes: Buffer[] = []
  #isDone: boolean
  /** A decoder of schemas has met a key that does not begin with one. */
  #hasBareKeys = false
  #areAllLongs = true
  #areAllVarints = true

  constructor(topic: string, keyDecoder = '') {
    this.#isKnown = readsSchemas(keyDecoder)
    this.#isDone = isKafkasOwn(topic) || READS_OTHERS.test(keyDecoder)
  }

  /** Takes a stored key that is not null. It allocates nothing for a schema that it has seen. */
  see(bytes: Buffer, start = 0, length = bytes.length): void {
    if (this.#isDone) return
    const before = this.#changeCount
    this.#see(bytes, start, length)
    if (this.#changeCount !== before)
      this.telling.push(lastingCopy(bytes.subarray(start, start + length)))
  }

  get #changeCount(): number {
    if (this.#isDone) return -1
    const kinds = this.#prefixes.length + Number(this.#hasBareKeys)
    return kinds + Number(!this.#areAllLongs) + Number(!this.#areAllVarints)
  }

  #see(bytes: Buffer, start: number, length: number): void {
    if (length !== LONG_BYTES) this.#areAllLongs = false
    else this.#areAllVarints &&= (bytes.readInt32BE(start + 4) & 0x808080) === 0x808000
    for (const prefix of this.#prefixes)
      if (prefix.length <= length && isAt(bytes, start, prefix)) return
    // Searching each plain key for an envelope would take longer than the rest of the pass.
    if (this.#hasBareKeys && bytes[start] === OPEN_OBJECT && !isAt(bytes, start, SCHEMA_FIRST))
      return
    const prefix = this.#findPrefix(bytes.subarray(start, start + length))
    if (prefix !== undefined && this.#prefixes.length < MAX_SCHEMAS)
      this.#prefixes.unshift(Buffer.from(prefix))
    else if (this.#isKnown) {
      this.#hasBareKeys = true
      this.#isDone = this.areSeveral
    } else {
      this.#isDone = true
      if (!this.#isCertain) this.#prefixes.length = 0
    }
  }

  /** Whether the keys so far have several schemas, or some have one and others none. */
  get areSeveral(): boolean {
    if (this.#isKnown) return this.#prefixes.length + Number(this.#hasBareKeys) > 1
    // A large `long` begins like an id, and an id with an Avro number of three bytes is as long.
    const areNumbers = this.#areAllLongs && !this.#areAllVarints
    // An `int` before a window looks like an id that is a multiple of 256.
    const areWindowed = this.#prefixes.every((it) => it[0] === 0 && it[4] === 0)
    return this.#prefixes.length > 1 && !areNumbers && !areWindowed
  }

  /** The length of the schema with which a stored key begins; 0 unless it is one of those that were seen. */
  readonly schemaBytesOf = (bytes: Buffer, start: number, length: number): number => {
    for (const prefix of this.#prefixes)
      if (prefix.length <= length && isAt(bytes, start, prefix)) return prefix.length
    return 0
  }

  /** The ids among the schemas, rising. */
  get ids(): number[] {
    const ids = this.#prefixes.flatMap((it) => (it[0] === 0 ? it.readInt32BE(1) : []))
    return ids.sort((a, b) => a - b)
  }

  get #isCertain(): boolean {
    return this.#prefixes[0]?.[0] === OPEN_OBJECT
  }

  #findPrefix(key: Buffer): Buffer | undefined {
    const isJson = key[0] === OPEN_OBJECT
    const size = isJson
      ? ENVELOPE.exec(key.toString('latin1'))?.[0].length
      : PREFIX_BYTES[key[0] ?? -1]
    if (size === undefined || size >= key.length) return undefined
    // An id is small but not 0, whereas a text follows its length.
    const isLikely =
      isJson || (key[0] !== 1 && key[1] === 0 && (key[0] !== 0 || key.readInt32BE(1) !== 0))
    return this.#isKnown || isLikely ? key.subarray(0, size) : undefined
  }
}
