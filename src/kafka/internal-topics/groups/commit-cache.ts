/**
 * A cache that speeds up the replay of `__consumer_offsets` in kafka/internal-topics/groups/replay.ts, by
 * decoding only the changed fields of an offset commit.
 */
import { ByteStrings } from '../../../base/bytes/byte-strings.ts'
import { int64At } from '../../../base/bytes/int64.ts'
import {
  OFFSET_COMMIT_VALUE,
  type OffsetCommitValue,
} from '../../protocol/messages/offset-commit-value.ts'
import { type Mutable, ProtocolReader } from '../../protocol/reader.ts'
import type { RecordCursor } from '../../../records/record.ts'
import type { OffsetKey } from './offset-store.ts'

/**
 * The byte position of the offset in the value of a commit, which begins like this in all its
 * versions:
 *
 *    version          int16
 *    offset           int64
 *    leaderEpoch      int32    from version 3 on
 *    metadata         string
 *    commitTimestamp  int64
 */
const OFFSET_POSITION = 2
const INT64_BYTES = 8
const FIRST_VERSION_WITH_EPOCH = 3

/**
 * The number of keys at which the cache is emptied. A compacted log may have a million keys that
 * each occur once.
 */
const MAX_KEYS = 50_000

export interface CachedCommit {
  readonly type: 'OffsetCommit'
  readonly key: OffsetKey
  readonly value: Mutable<OffsetCommitValue>
  /** A copy of the value's bytes as they were decoded, with which later commits are compared. */
  readonly bytes: Uint8Array
  /** The byte position of the commit timestamp in `bytes`. */
  readonly timestampPosition: number
  /** The offset of the record that `value` comes from, while the replay has not applied it. */
  deferredOffset: bigint | undefined
}

/**
 * The last decoded commit of each key. A consumer's next commit nearly always differs from it only
 * in the offset and the timestamp, and comparing the other bytes is much faster than decoding them.
 */
export class CommitCache {
  #keys = new ByteStrings()
  #commits: (CachedCommit | undefined)[] = []

  /**
   * Returns the cached commit that the record at a cursor repeats, or undefined if there is none.
   * The value of the result changes when the same key is found again.
   */
  find(
    source: Buffer,
    { keyStart, keyLength, valueStart, valueLength }: RecordCursor,
  ): CachedCommit | undefined {
    const known = this.#commits[this.#keys.find(source, keyStart, keyStart + keyLength)]
    if (known?.bytes.length !== valueLength) return undefined
    const { bytes, timestampPosition, value } = known
    // All bytes must be equal, except those of the offset and of the timestamp.
    for (let i = 0; i < valueLength; i++) {
      if (i === OFFSET_POSITION || i === timestampPosition) i += INT64_BYTES - 1
      else if (source[valueStart + i] !== bytes[i]) return undefined
    }
    value.offset = int64At(source, valueStart + OFFSET_POSITION)
    value.commitTimestamp = int64At(source, valueStart + timestampPosition)
    return known
  }

  /**
   * Caches a decoded commit with the bytes of its key and value. The cache owns `value` afterwards,
   * and changes it.
   */
  add(keyBytes: Buffer, bytes: Buffer, key: OffsetKey, value: OffsetCommitValue): void {
    if (this.#keys.count === MAX_KEYS) {
      this.#keys = new ByteStrings()
      this.#commits = []
    }
    // The fields before the timestamp are read only to find its position.
    const reader = new ProtocolReader(bytes)
    const version = reader.int16()
    reader.startMessage(OFFSET_COMMIT_VALUE, version)
    reader.int64()
    if (version >= FIRST_VERSION_WITH_EPOCH) reader.int32()
    reader.string()
    this.#commits[this.#keys.add(keyBytes, 0, keyBytes.length)] = {
      type: 'OffsetCommit',
      key,
      value,
      // The copy is a Uint8Array, because a small Buffer would keep Node's whole pool alive.
      bytes: new Uint8Array(bytes),
      timestampPosition: reader.index,
      deferredOffset: undefined,
    }
  }
}
