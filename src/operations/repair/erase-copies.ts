/** With `--no-backup` the records must be gone, so the files that earlier commands or a broker have left beside the log are searched too. */
import { join, resolve } from 'node:path'
import { KafkatsError } from '../../base/errors.ts'
import { repairCommand } from '../../sources/hints.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Decoding } from '../../sources/read/decoding.ts'
import { findEncoded } from '../../sources/read/mistaken-conditions/unparsed.ts'
import type { SourcesWrapper } from '../../sources/read/record-source.ts'
import {
  BACKUP_FOLDER_PREFIX,
  isFolder,
  LOG_SUFFIX,
  SWAP_SUFFIX,
  topicIdIn,
} from '../../storage/index.ts'
import { copySource } from './erase-copy-source.ts'
import { countMatches, type EraseSelection, searchOf } from './erase-search.ts'
import { OffsetSet } from './offset-set.ts'

/** A segment under any of its names, or the tail of one in a backup. */
const LOG_COPY = /^\d{20}\.log(\.(deleted|cleaned|swap))?(\.from-\d+)?$/

/** A file beside the log that has selected records, or may have. */
export interface RemainingCopy {
  /** The path of the stray, future or deleted directory of the partition that has it; absent for the partition directory itself. */
  readonly directory?: string
  /** Its name in the partition directory, or in the backup. */
  readonly file: string
  /** The name of that backup; null for a file of the partition directory itself. */
  readonly backup: string | null
  readonly records: number
  /** Damaged or undecoded bytes may hold further records. */
  readonly hasUnsearched: boolean
}

interface CopySearch {
  readonly selection: EraseSelection
  readonly decoding: Decoding
  /** Gives sources the decoders of the search. */
  readonly decoded: SourcesWrapper
  /** The search of the log has met damage, which only a recovery removes. */
  readonly isDamaged: boolean
  /** The other directories of the partition that are searched. */
  readonly setAside: readonly string[]
}

/** Searches the files of a partition whose batches are no part of its log. */
export async function findRemaining(
  target: PartitionPath,
  { selection, decoding, decoded, isDamaged, setAside }: CopySearch,
): Promise<RemainingCopy[]> {
  const offsets = OffsetSet.of(selection.offsets)
  // The offsets of a copy are not those of the log, so the whole file is read.
  const whole = { ...selection, offsets: [] }
  const remaining: RemainingCopy[] = []
  const copies = [...copiesIn(target, isDamaged), ...copiesSetAside(target, setAside, offsets)]
  for (const copy of copies) {
    const path = resolve(copy.directory ?? target.dir, copy.backup ?? '', copy.file)
    for (const source of decoded([copySource(target, path, offsets)])) {
      const { records, hasDamage } = await countMatches(source, whole, offsets)
      const { filter } = selection
      const hasUnsearched =
        hasDamage ||
        (filter?.hasUnparsed === true &&
          (await findEncoded(filter, searchOf([source], whole), decoding)) !== undefined)
      if (records > 0 || hasUnsearched) remaining.push({ ...copy, records, hasUnsearched })
    }
  }
  return remaining
}

type Place = Pick<RemainingCopy, 'directory' | 'file' | 'backup'>

function copiesSetAside(
  { fs, dir }: PartitionPath,
  setAside: readonly string[],
  offsets: OffsetSet,
): Place[] {
  const ownId = topicIdIn(fs, dir)
  // In an earlier topic of the same name, the same offsets are those of other records.
  const isOfOtherTopic = (other: string): boolean =>
    ownId !== undefined && (topicIdIn(fs, resolve(other)) ?? ownId) !== ownId
  return setAside
    .filter((directory) => offsets.runCount === 0 || !isOfOtherTopic(directory))
    .flatMap((directory) =>
      copiesIn({ fs, dir: resolve(directory) }, true).map((copy) => ({ directory, ...copy })),
    )
}

/** @param withSegments the segments with their usual names count too */
function copiesIn({ fs, dir }: Pick<PartitionPath, 'fs' | 'dir'>, withSegments: boolean): Place[] {
  const names = fs.list(dir).sort()
  // What a recovery would cut, and what an unfinished swap replaces, is in segments with their usual names.
  const takesSegments =
    withSegments || names.some((name) => name.endsWith(LOG_SUFFIX + SWAP_SUFFIX))
  const beside = names
    .filter((name) => takesSegments || !name.endsWith(LOG_SUFFIX))
    .map((file) => ({ file, backup: null }))
  const kept = names
    .filter((name) => name.startsWith(BACKUP_FOLDER_PREFIX) && isFolder(fs, join(dir, name)))
    .flatMap((backup) =>
      fs
        .list(join(dir, backup))
        .sort()
        .map((file) => ({ file, backup })),
    )
  return [...beside, ...kept].filter(({ file }) => LOG_COPY.test(file))
}

/** One error for each backup or other directory that still has selected records, and one for the leftover files. */
export function remainingErrors(
  partition: string,
  copies: readonly RemainingCopy[],
): KafkatsError[] {
  return Array.from(
    Map.groupBy(copies, ({ directory = partition, backup }) => join(directory, backup ?? '')),
    ([dir, own]) => {
      const count = own.reduce((sum, { records }) => sum + records, 0)
      const what =
        count === 0
          ? 'selected records may be among damaged or undecoded bytes'
          : count === 1
            ? '1 selected record is still'
            : `${count} selected records are still`
      return new KafkatsError(
        'KAFKATS_POLICY_VIOLATION',
        `${what} in ${dir}: ${own.map(({ file }) => file).join(', ')}`,
        {
          file: dir,
          hint: removalHint(partition, own[0]),
        },
      )
    },
  )
}

function removalHint(partition: string, { directory, backup = null }: Partial<Place> = {}): string {
  if (backup !== null)
    return 'delete that backup once you no longer need its other records, or the repair that it can undo'
  if (directory !== undefined)
    return 'run the same command on that directory, without --topic, or delete it if you do not need its other records'
  return `"${repairCommand('recover', partition, '--no-backup')}" removes them`
}
