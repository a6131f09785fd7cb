/**
 * The first pass of `--latest-per-key`: it reads all records of a partition, and finds the offset
 * of the latest record of each key. It runs in the command's thread, or in a worker thread as a job
 * of read/pieces/pieces.ts.
 */
import { consume, type ConsumeOptions } from '../consume.ts'
import { KeySchemas } from './key-schemas.ts'
import { type KeyHashes, LatestOffsets } from '../../base/collections/latest-offsets.ts'
import { type OffsetList, offsetListOf } from '../../base/collections/offset-list.ts'
import type { OutputJob } from '../pieces/piece-cut.ts'
import type { PartitionPass } from '../partition/listing-pass.ts'
import type { PartitionSource } from '../partition-source.ts'
import type { NextView, RecordView } from '../selection/record-view.ts'
import { viewsOf } from '../selection/selected-records.ts'

/** The settings of the first passes of one command. */
export interface LatestJob extends OutputJob {
  readonly kind: 'latest'
  /** Whether a key whose latest record is a tombstone stays in the result. */
  readonly keepsTombstones: boolean
  readonly listsKeyless: boolean
  readonly keyDecoder: string | undefined
  /** The seed of the keys' hashes, which all partitions share. See {@link LatestOffsets}. */
  readonly seed: string
  /** The topics of which several partitions are read, so that their keys have to be compared. */
  readonly comparedTopics: ReadonlySet<string>
}

/** The result of the first pass over a partition, as plain data that a worker can send. */
export interface LatestKeys {
  /** The offsets of the latest records, in rising order. */
  readonly offsets: OffsetList
  readonly keylessCount: number
  /**
   * The offsets of the records without a key. The list is empty unless the job has `listsKeyless`.
   */
  readonly keyless: OffsetList
  /** See {@link KeySchemas.significantKeys}. */
  readonly significantKeys: readonly Uint8Array[]
  /** The hashes of the keys; undefined unless the topic is one of the job's `comparedTopics`. */
  readonly hashes: KeyHashes | undefined
  /** The result for the same keys without their schema prefixes, if `schemaBytesOf` was given. */
  readonly bare?: Pick<LatestKeys, 'offsets' | 'hashes'> | undefined
}

/** How keys are compared. By default their stored bytes are. */
export interface KeyComparison {
  /** Returns the bytes that are compared in place of a record's stored key. */
  readonly identityOf?: ((view: RecordView) => Buffer) | undefined
  /**
   * Returns the length of a key's schema prefix. If it is given, the keys are also compared without
   * their prefixes.
   */
  readonly schemaBytesOf?: KeySchemas['schemaBytesOf'] | undefined
}

/**
 * Reads a first pass to its end, and closes it. Returns undefined if the signal or `isWanted` has
 * stopped it.
 */
export async function readLatestKeys(
  pass: PartitionPass,
  source: PartitionSource,
  { keepsTombstones, listsKeyless, keyDecoder, seed, comparedTopics }: LatestJob,
  {
    isWanted,
    identityOf,
    schemaBytesOf,
    ...options
  }: Omit<ConsumeOptions, 'take'> &
    KeyComparison & {
      readonly isWanted: (latest: LatestOffsets) => boolean
    },
): Promise<LatestKeys | undefined> {
  const latest = new LatestOffsets(seed)
  const bare = schemaBytesOf && new LatestOffsets(seed)
  const keySchemas = new KeySchemas(source.topic, keyDecoder)
  let keylessCount = 0
  const keyless: (number | bigint)[] = []
  // A worker may have read the whole partition as one piece, and its result then replaces this
  // thread's.
  let workerResult: LatestKeys | undefined
  const take = (next: NextView): boolean => {
    for (let view = next(); view !== undefined; view = next()) {
      const { key, value, offset } = view
      // A length of -1 means a null key or value. The offset -1 marks the key as deleted.
      const rowOffset = value.length >= 0 || keepsTombstones ? offset : -1
      if (key.length < 0) {
        keylessCount++
        if (listsKeyless) keyless.push(offset)
      } else if (identityOf === undefined) {
        keySchemas.see(key.source, key.start, key.length)
        latest.put(key.source, key.start, key.end, rowOffset)
        bare?.put(
          key.source,
          key.start + (schemaBytesOf?.(key.source, key.start, key.length) ?? 0),
          key.end,
          rowOffset,
        )
      } else {
        const identity = identityOf(view)
        latest.put(identity, 0, identity.length, rowOffset)
      }
    }
    return isWanted(latest)
  }
  const end = await consume(pass, source, {
    ...options,
    onPassed: () => isWanted(latest),
    take: (selected) => take(viewsOf(selected)),
    takeWindow: (window) => take(window.next),
    takePiece: ({ facts }) => {
      workerResult = facts as LatestKeys
      return true
    },
  }).finally(() => pass.close())
  if (workerResult !== undefined || end === 'stopped') return workerResult
  const finished = (keys: LatestOffsets): Pick<LatestKeys, 'offsets' | 'hashes'> => ({
    hashes: comparedTopics.has(source.topic) ? keys.hashes() : undefined,
    offsets: keys.finish(),
  })
  return {
    ...finished(latest),
    keylessCount,
    keyless: offsetListOf(BigInt64Array.from(keyless, BigInt).sort()),
    significantKeys: keySchemas.significantKeys,
    bare: bare && finished(bare),
  }
}
