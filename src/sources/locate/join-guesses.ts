/** Says which files are taken for one log, or kept apart, where no name confirms that. `joined-log.ts` does so for named files. */
import { basename, dirname, resolve } from 'node:path'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { isConfirmedLog, offsetOfFileName } from '../../storage/index.ts'
import { isRepairBackup } from './repair-backup.ts'
import type { PartitionPath, ResolvedPath } from './resolve-path.ts'

/** One sentence for each named directory of which only the names of its files say that they are one log. */
export function folderGuessNotes(named: readonly ResolvedPath[]): string[] {
  return named.flatMap((found) => {
    if (found.kind !== 'partition' || found.partition >= 0) return []
    const { fs, dir, origin, shown, logNames } = found
    if (logNames.length < 2 || origin.isJoined) return []
    if (isConfirmedLog(fs, dir) || isRepairBackup(found)) return []
    return `${logNames.length} files in ${shown} are taken for the segments of one partition, although the directory is not named like one`
  })
}

/** A log, or one segment of it, with the archive or the file in which it was named. */
interface Part {
  readonly place: string
  readonly isArchive: boolean
  readonly partition: PartitionPath
  readonly base: bigint
}

/** One sentence for each set of archives in a directory that may hold the segments of one partition. */
export function archiveGuessNotes(named: readonly ResolvedPath[]): string[] {
  if (named.length < 2) return []
  const parts = named.flatMap(partsOf)
  return [...Map.groupBy(parts, ({ place }) => dirname(place)).values()].flatMap((beside) => {
    // A name or a base offset can show that two archives are not of one log.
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
    const { dir, root, logNames } = partition
    const { archive, looseFile } = partition.origin
    // The partitions of a log directory are whole replicas.
    if (root !== undefined || (archive === undefined && found.kind !== 'file')) return []
    const file = found.kind === 'file' ? found : undefined
    const place = archive ?? resolve(looseFile?.shown ?? file?.path ?? dir)
    const base = offsetOfFileName(file?.name ?? logNames[0] ?? '')
    return base === undefined ? [] : { place, isArchive: archive !== undefined, partition, base }
  })
}
