import { consume, type ConsumeOptions } from './consume.ts'
import { KeySchemas } from './key-schemas.ts'
import type { KeySample } from './latest-key-sample.ts'
import { LatestOffsets } from './latest-offsets.ts'
import { type OffsetList, offsetListOf } from './offset-list.ts'
import type { OutputJob } from './pieces/cut.ts'
import type { SourcePass } from './record-pass.ts'
import type { RecordSource } from './record-source.ts'
import type { NextView, RecordView } from './record-view.ts'
import { viewsOf } from './selected-records.ts'

export interface LatestJob extends OutputJob {
  readonly kind: 'latest'
  readonly keepsTombstones: boolean
  readonly listsKeyless: boolean
  readonly keyDecoder: string | undefined
}

/** What the first pass of `--latest-per-key` finds in a partition, as plain data. */
export interface LatestKeys {
  readonly offsets: OffsetList
  readonly keylessCount: number
  /** Their offsets, if the job asks for them. */
  readonly keyless: OffsetList
  /** See {@link KeySchemas.telling}. */
  readonly tellingKeys: readonly Uint8Array[]
  readonly sample: KeySample
}

/** Reads a first pass, and closes it. Returns undefined if the signal or `isWanted` has ended it. */
export async function readLatestKeys(
  pass: SourcePass,
  source: RecordSource,
  { keepsTombstones, listsKeyless, keyDecoder }: LatestJob,
  {
    isWanted,
    identityOf,
    ...options
  }: Omit<ConsumeOptions, 'take'> & {
    readonly isWanted: (latest: LatestOffsets) => boolean
    /** Gives what is compared in place of a record's key. */
    readonly identityOf?: ((view: RecordView) => Buffer) | undefined
  },
): Promise<LatestKeys | undefined> {
  const latest = new LatestOffsets()
  const keySchemas = new KeySchemas(source.topic, keyDecoder)
  let keylessCount = 0
  const keyless: (number | bigint)[] = []
  let made: LatestKeys | undefined
  const take = (next: NextView): boolean => {
    for (let view = next(); view !== undefined; view = next()) {
      const { key, value, offset } = view
      const kept = value.length >= 0 || keepsTombstones ? offset : -1
      if (key.length < 0) {
        keylessCount++
        if (listsKeyless) keyless.push(offset)
      } else if (identityOf === undefined) {
        keySchemas.see(key.source, key.start, key.length)
        latest.put(key.source, key.start, key.end, kept)
      } else {
        const identity = identityOf(view)
        latest.put(identity, 0, identity.length, kept)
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
      made = facts as LatestKeys
      return true
    },
  }).finally(() => pass.close())
  if (made !== undefined || end === 'stopped') return made
  return {
    offsets: latest.finish(),
    keylessCount,
    keyless: offsetListOf(BigInt64Array.from(keyless, BigInt).sort()),
    tellingKeys: keySchemas.telling,
    sample: latest.sample,
  }
}
