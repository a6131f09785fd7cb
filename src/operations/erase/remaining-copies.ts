/**
 * Searches for copies of the records that `erase --no-backup` removes. With that flag the records
 * must really be gone, so the files that earlier commands or a broker have left beside the log are
 * searched too. These copies are reported, and not changed.
 */
import { isAbsolute, join, resolve } from 'node:path'
import { KafkatsError } from '../../base/errors.ts'
import { repairCommand } from '../../sources/hints.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Decoding } from '../../read/decoding.ts'
import { findEncoded } from '../../read/mistaken-conditions/unparsed.ts'
import type { SourcesWrapper } from '../../read/partition-source.ts'
import { type OpenFile, topicIdIn } from '../../storage/index.ts'
import { copySource, unpack } from './copy-source.ts'
import { copiesOf, type CopyFile, type CopyForm, isClearedByRecovery } from './copy-files.ts'
import { countMatches, type EraseSelection, searchOf } from './search.ts'
import { OffsetSet } from '../repair/offset-set.ts'

/** A file outside the log that holds selected records, or may hold some. */
export interface RemainingCopy extends CopyFile {
  /**
   * The path of the partition's stray, future or deleted directory that holds the file. It is
   * absent if the file belongs to the partition directory itself.
   */
  readonly directory?: string
  /** The number of selected records that were found in the file. */
  readonly records: number
  /**
   * Whether the file has bytes that could not be searched, because they are damaged, packed by
   * another program, or in need of a decoder.
   */
  readonly hasUnsearched: boolean
}

interface CopySearch {
  readonly selection: EraseSelection
  readonly decoding: Decoding
  /** Wraps record sources with the decoders that the search of the log used. */
  readonly decoded: SourcesWrapper
  /**
   * Whether the search of the log found damage, which only a recovery removes. The segments
   * themselves are then searched as copies too.
   */
  readonly isDamaged: boolean
  /** The stray, future and deleted directories of the partition, which are searched as well. */
  readonly retiredDirs: readonly string[]
}

/**
 * Searches the files that hold batches of a partition but are not part of its log, and returns
 * those that have or may have selected records.
 */
export async function findRemainingCopies(
  target: PartitionPath,
  { selection, decoding, decoded, isDamaged, retiredDirs }: CopySearch,
): Promise<RemainingCopy[]> {
  const offsets = OffsetSet.of(selection.offsets)
  // The ranges of offsets cannot be looked up in a copy as in the log, so the whole file is read,
  // and the offsets are tested afterwards.
  const whole = { ...selection, offsets: [] }
  const remaining: RemainingCopy[] = []
  const copies: (CopyLocation & { readonly form: CopyForm })[] = [
    ...copiesOf(target, isDamaged),
    ...copiesInRetiredDirs(target, retiredDirs, offsets),
  ]
  for (const { form, ...copy } of copies) {
    if (form === 'packed') {
      remaining.push({ ...copy, records: 0, hasUnsearched: true })
      continue
    }
    const path = resolve(copy.directory ?? target.dir, copy.backup ?? '', copy.file)
    const unpacked = form === 'gzipped' ? await unpack(target.fs, path) : undefined
    try {
      const open = unpacked?.open ?? ((): OpenFile => target.fs.open(path, 'read'))
      for (const source of decoded([copySource(target, open, offsets)])) {
        const { records, hasDamage } = await countMatches(source, whole, offsets)
        const { filter } = selection
        // The file is not fully searched if it is damaged, or if the filter met values that it
        // could not parse and one of this file needs a decoder.
        const hasUnsearched =
          hasDamage ||
          unpacked?.isDamaged === true ||
          (filter?.hasUnparsed === true &&
            (await findEncoded(filter, searchOf([source], whole), decoding)) !== undefined)
        if (records > 0 || hasUnsearched) remaining.push({ ...copy, records, hasUnsearched })
      }
    } finally {
      unpacked?.close()
    }
  }
  return remaining
}

type CopyLocation = Pick<RemainingCopy, 'directory' | 'file' | 'backup'>

/** Lists the files with batches in the partition's stray, future and deleted directories. */
function copiesInRetiredDirs(
  { fs, dir }: PartitionPath,
  retiredDirs: readonly string[],
  offsets: OffsetSet,
): (CopyLocation & { readonly form: CopyForm })[] {
  const ownId = topicIdIn(fs, dir)
  // In an earlier topic of the same name, the same offsets belong to other records.
  const isOfOtherTopic = (other: string): boolean =>
    ownId !== undefined && (topicIdIn(fs, resolve(other)) ?? ownId) !== ownId
  return retiredDirs
    .filter((directory) => offsets.runCount === 0 || !isOfOtherTopic(directory))
    .flatMap((directory) =>
      copiesOf({ fs, dir: resolve(directory) }, true).map((copy) => ({ directory, ...copy })),
    )
}

/**
 * Returns one error for each backup or other directory that still has selected records, and one for
 * each kind of leftover file.
 */
export function remainingErrors(
  partition: string,
  copies: readonly RemainingCopy[],
): KafkatsError[] {
  const dirOf = ({ directory = partition, backup }: CopyLocation): string =>
    backup !== null && isAbsolute(backup) ? backup : join(directory, backup ?? '')
  const groups = Map.groupBy(copies, (copy) => `${dirOf(copy)}\0${removalHint(partition, copy)}`)
  return [...groups.values()].flatMap((own) => {
    const [first] = own
    if (first === undefined) return []
    const count = own.reduce((sum, { records }) => sum + records, 0)
    const what =
      count === 0
        ? 'selected records may be among damaged, packed or undecoded bytes'
        : count === 1
          ? '1 selected record is still'
          : `${count} selected records are still`
    return new KafkatsError(
      'KAFKATS_POLICY_VIOLATION',
      `${what} in ${dirOf(first)}: ${own.map(({ file }) => file).join(', ')}`,
      { file: dirOf(first), hint: removalHint(partition, first) },
    )
  })
}

function removalHint(partition: string, { directory, backup, file }: CopyLocation): string {
  if (backup !== null)
    return 'delete that backup once you no longer need its other records, or the repair that it can undo'
  if (!isClearedByRecovery(file))
    return 'those files are no part of the log; delete them once you no longer need their other records'
  if (directory !== undefined)
    return 'run the same command on that directory, without --topic, or delete it if you do not need its other records'
  return `"${repairCommand('recover', partition, '--no-backup')}" removes them`
}
