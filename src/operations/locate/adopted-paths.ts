import { NotAPartitionError } from '../../errors.ts'
import {
  DELETE_FOLDER_SUFFIX,
  type FileSystem,
  isLivePartitionFolder,
  STRAY_FOLDER_SUFFIX,
} from '../../storage/index.ts'
import type { DataRootPath } from './resolve-path.ts'
import type { Source } from './source.ts'

const ASIDE = [
  [STRAY_FOLDER_SUFFIX, 'has renamed as stray'],
  [DELETE_FOLDER_SUFFIX, 'is about to delete'],
] as const

export interface AdoptedPaths {
  readonly fs: FileSystem
  readonly dirs: readonly string[]
}

/** The partition directories that an adoption takes of a source, after notes on what it leaves out. Throws NotAPartitionError for a file. */
export function adoptedPaths(source: Source): AdoptedPaths {
  const dirs = source.chosen.flatMap((found) => {
    const { kind, shown } = found
    if (kind === 'partition') return shown
    if (kind === 'file')
      throw new NotAPartitionError(`${shown} is a file, not a partition`, { file: shown })
    for (const text of asideNotes(found)) source.note(text)
    return found.partitions
      .filter(({ name }) => isLivePartitionFolder(name))
      .map((each) => each.shown)
  })
  source.noteLeftOut()
  return { fs: source.fs, dirs }
}

/** Sentences on the directories of a log directory that are adopted only if they are named. */
function asideNotes({ shown: root, partitions }: DataRootPath): readonly string[] {
  return ASIDE.flatMap(([suffix, what]) => {
    const { length } = partitions.filter(({ name }) => name.endsWith(suffix))
    if (length === 0) return []
    const count = length === 1 ? '1 directory' : `${length} directories`
    return `${count} that a broker ${what} in ${root} ${length === 1 ? 'is' : 'are'} left out; to adopt them, give the path ${root}/*${suffix}`
  })
}
