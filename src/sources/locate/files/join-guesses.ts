/**
 * Words the notes that tell the user when kafkats has guessed whether files belong to one log, for
 * directories and archives. The notes for files that are named one by one are in
 * sources/locate/files/joined-log.ts.
 */
import { basename, dirname, resolve } from 'node:path'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { isConfirmedLog, offsetOfFileName } from '../../../storage/index.ts'
import { isRepairBackup } from '../partition/repair-backup.ts'
import type { PartitionPath, ResolvedPath } from '../resolve-path.ts'

/**
 * Words one note for each named directory whose segments are read as one log, although only their
 * file names suggest that they belong together.
 */
export function dirGuessNotes(named: readonly ResolvedPath[]): string[] {
  return named.flatMap((found) => {
    if (found.kind !== 'partition' || found.partition >= 0) return []
    const { fs, dir, origin, displayPath, logNames } = found
    if (logNames.length < 2 || origin.isJoined) return []
    if (isConfirmedLog(fs, dir) || isRepairBackup(found)) return []
    return `${logNames.length} files in ${displayPath} are taken for the segments of one partition, although the directory is not named like one`
  })
}

/**
 * A log or a single segment that the user has named. `place` is the path of its archive or of the
 * file itself, and `base` is its first base offset.
 */
interface Part {
  readonly place: string
  readonly isArchive: boolean
  readonly partition: PartitionPath
  readonly base: bigint
}

/**
 * Words one note for each set of archives in a directory that are read as separate logs, but may
 * contain the segments of one partition.
 */
export function archiveGuessNotes(named: readonly ResolvedPath[]): string[] {
  if (named.length < 2) return []
  const parts = named.flatMap(partsOf)
  return [...Map.groupBy(parts, ({ place }) => dirname(place)).values()].flatMap((beside) => {
    // Different partition names, or equal base offsets, show that two archives are not parts of one
    // log.
    const nameOf = ({ partition, isArchive }: Part): string =>
      isArchive && partition.partition >= 0 ? partition.name : ''
    const groups = Map.groupBy(beside, nameOf)
    const nameless = groups.get('') ?? []
    const related = [...groups]
      .map(([name, own]) => (name === '' ? own : [...own, ...nameless]))
      .filter((own) => own.some(({ isArchive }) => isArchive))
      .filter((own) => new Set(own.map(({ base }) => base)).size > 1)
    const places = [...new Set(related.flat().map(({ place }) => place))]
    if (places.length < 2) return []
    return `${namesText(places.map((place) => basename(place)))} are each taken as a log of its own; if they hold the segments of one partition, unpack those into one directory and name that`
  })
}

function partsOf(found: ResolvedPath): Part[] {
  const partitions =
    found.kind === 'data-root'
      ? found.partitions
      : found.kind === 'file'
        ? [found.partition]
        : [found]
  return partitions.flatMap((partition) => {
    const { dir, logDir, logNames } = partition
    const { archive, standaloneFile } = partition.origin
    // The partitions of a log directory are complete replicas, and never parts of another log.
    if (logDir !== undefined || (archive === undefined && found.kind !== 'file')) return []
    const file = found.kind === 'file' ? found : undefined
    const place = archive ?? resolve(standaloneFile?.displayPath ?? file?.path ?? dir)
    const base = offsetOfFileName(file?.name ?? logNames[0] ?? '')
    return base === undefined ? [] : { place, isArchive: archive !== undefined, partition, base }
  })
}
