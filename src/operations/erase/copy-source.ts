/**
 * Reads a file outside the log as a source of records, so that `erase --no-backup` can search it
 * for copies of the erased records. The file may be a segment in a backup, the truncated tail of
 * one, or a segment that was renamed or gzipped.
 */
import { basename } from 'node:path'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { ReadOnlyFile } from '../../sources/objects/read-only-mount.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { knownBaseOffset } from '../../read/damage.ts'
import type { ReadEvent, SourceSelection } from '../../read/partition/listing-pass.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { RecordWindow } from '../../read/selection/record-window.ts'
import { mayHoldSelected, SelectedRecords } from '../../read/selection/selected-records.ts'
import { type FileSystem, type LogWalk, type OpenFile, openWalk } from '../../storage/index.ts'
import { mayHoldRecord } from './damaged-bytes.ts'
import type { OffsetSet } from '../repair/offset-set.ts'

/**
 * Returns a source that yields the batches of the file in file order, whatever their offsets are.
 * It reports damage only if the damaged bytes may hold a selected record.
 * @param offsets the selected offsets. Batches without any of them are skipped, unless the set is
 * empty.
 */
export function copySource(
  partition: PartitionPath,
  openFile: () => OpenFile,
  offsets: OffsetSet,
): PartitionSource {
  return {
    name: partition.name,
    topic: partition.topic,
    partition: partition.partition,
    // The decoders look for their schemas beside this partition directory.
    partitionDir: partition,
    sizeInBytes: undefined,
    isBeingWritten: () => false,
    open: (selection) => {
      const file = openFile()
      const walk = openWalk(file, { read: 'checked' })
      const events = eventsOf(
        { file, walk },
        selection,
        offsets,
        isKafkaInternalTopic(partition.topic),
      )
      return {
        isDone: false,
        next: () => events.next().value,
        nextWindow: () => undefined,
        refresh: () => undefined,
        close: () => {
          walk.close()
          file.close()
        },
      }
    },
  }
}

/** The decompressed content of a gzipped file. The caller must close it. */
interface Unpacked {
  readonly open: () => OpenFile
  /** Whether only the beginning of the file could be decompressed. */
  readonly isDamaged: boolean
  readonly close: () => void
}

/** Decompresses a gzipped file. Throws StoreError if the temporary directory has no room. */
export async function unpack(fs: FileSystem, path: string): Promise<Unpacked> {
  const { StandaloneContents } = await import('../../sources/mount/standalone-contents.ts')
  const contents = new StandaloneContents(
    (walk) => Promise.resolve(walkToEndSync(walk)),
    undefined,
    () => undefined,
  )
  try {
    const { bytes, damage } = await contents.read(fs, { displayPath: path, file: path })
    return {
      open: () => new ReadOnlyFile(path, bytes),
      isDamaged: damage !== undefined,
      close: () => contents.close(),
    }
  } catch (error) {
    contents.close()
    throw error
  }
}

function* eventsOf(
  { file, walk }: { readonly file: OpenFile; readonly walk: LogWalk },
  selection: SourceSelection,
  offsets: OffsetSet,
  isInternal: boolean,
): Generator<ReadEvent, undefined, void> {
  const window = new RecordWindow({ ...selection, startOffset: 0n, onEnd: () => undefined })
  const segment = basename(file.path)
  const faults = []
  let hasCompression = false
  for (let event = walk.next(); event !== undefined; event = walk.next()) {
    if (event.kind !== 'batch') {
      faults.push({ position: event.position, end: event.end, error: event.problem.error })
      continue
    }
    const { batch, position } = event
    hasCompression ||= batch.compressionType !== 'none'
    if (offsets.runCount > 0 && !offsets.reaches(knownBaseOffset(batch), batch.lastOffset)) continue
    if (!mayHoldSelected(batch, selection)) continue
    const whole = walk.whole(batch)
    const records = (): SelectedRecords => new SelectedRecords(whole, window)
    yield { kind: 'batch', batch: whole, segment, position, records }
  }
  // Damage is judged after the walk, because only then is it known whether any batch of the file is
  // compressed.
  const wanted = { filter: selection.filter, offsets, isInternal }
  const fault = faults.find((range) => mayHoldRecord({ ...range, file, hasCompression }, wanted))
  if (fault !== undefined) yield { kind: 'damage', error: fault.error }
}
