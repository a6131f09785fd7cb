import { CorruptObjectError } from '../../base/errors.ts'
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
} from '../../storage/index.ts'
import { type Bytes, EMPTY_CONTENT } from '../objects/bytes.ts'
import { EPOCHS_SUFFIX } from './object-names.ts'
import { type IndexKind, RemoteSegment, type SegmentFacts } from './remote-segment.ts'
import { historyOf, INDEX_SUFFIXES, openSegment } from './remote-files.ts'

const SUFFIXES: Readonly<Record<IndexKind, string>> = {
  ...INDEX_SUFFIXES,
  producerSnapshot: SNAPSHOT_SUFFIX,
  leaderEpoch: EPOCHS_SUFFIX,
}

/**
 * The number of bytes that are prefetched from the end of each object. The last batch is found from
 * the last entry of the offset index, which seldom points further back than this.
 */
const TAIL_BYTES = 64 * 1024

/**
 * A remote segment whose files were uploaded unchanged, by Kafka's LocalTieredStorage or by
 * Pinterest's uploader. The latter gives it no id, no leader epochs and no producer snapshot.
 */
export class CopiedSegment extends RemoteSegment {
  #facts: SegmentFacts | undefined

  protected get lastSuffix(): string {
    return this.id === undefined ? LOG_SUFFIX : SNAPSHOT_SUFFIX
  }

  protected get suffixes(): readonly string[] {
    const more = this.id === undefined ? [] : [EPOCHS_SUFFIX, SNAPSHOT_SUFFIX]
    return [LOG_SUFFIX, OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, ...more]
  }

  prefetch(): void {
    if (this.#facts !== undefined) return
    for (const suffix of [LOG_SUFFIX, OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, EPOCHS_SUFFIX]) {
      const object = this.objects.get(suffix)
      if (object !== undefined)
        this.store.open(object).prefetch(Math.max(0, object.size - TAIL_BYTES))
    }
  }

  facts(): SegmentFacts {
    return (this.#facts ??= this.#readFacts())
  }

  log(): Bytes {
    return this.open(LOG_SUFFIX)
  }

  index(kind: IndexKind): Bytes {
    return this.objects.has(SUFFIXES[kind]) ? this.open(SUFFIXES[kind]) : EMPTY_CONTENT
  }

  nameOfIndex(kind: IndexKind): string {
    return this.nameOf(SUFFIXES[kind])
  }

  #readFacts(): SegmentFacts {
    const segment = openSegment(this)
    const lastOffset = segment.readNextOffset() - 1n
    if (lastOffset < this.baseOffset) {
      const message = `the object ${this.name} is truncated or damaged: it does not end as its index says`
      throw new CorruptObjectError(message, { file: this.name })
    }
    return {
      lastOffset,
      get maxTimestamp() {
        const { timestamp } = segment.timeIndex.lastEntry
        return timestamp >= 0n ? timestamp : segment.maxTimestampSoFar.timestamp
      },
      epochs: historyOf(this).filter(({ startOffset }) => startOffset <= lastOffset),
      sizeInBytes: segment.size,
      hasTxnIndex: this.objects.has(TXN_INDEX_SUFFIX),
    }
  }
}
