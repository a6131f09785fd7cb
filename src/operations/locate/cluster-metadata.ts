import { InvalidArgumentError } from '../../errors.ts'
import {
  metadataFileNotes,
  type ReadableMetadata,
  readReadableMetadata,
} from '../../internal-topics/metadata/read-metadata-image.ts'
import { diskFileSystem, type FileSystem, isLivePartitionFolder } from '../../storage/index.ts'
import { damageNotes } from './damage-notes.ts'
import { resolvePath, type DataRootPath, type PartitionPath } from './resolve-path.ts'

/** Never throws for damaged metadata: everything else in the root can still be looked at. */
export function metadataOf(root: string, fs: FileSystem = diskFileSystem): ReadableMetadata {
  return readReadableMetadata(root, fs)
}

/** Files of a log directory that cannot be read, and that a command that looks at its metadata does without, one sentence each. */
export function rootDamageNotes({ dir, shown }: DataRootPath): readonly string[] {
  return [...metadataFileNotes(dir), ...damageNotes([shown])]
}

/** The log directory at a path. Throws InvalidArgumentError for a partition directory or a file. */
export function dataRootAt(path: string, fs: FileSystem = diskFileSystem): DataRootPath {
  const found = resolvePath(path, fs)
  if (found.kind === 'data-root') return found
  throw new InvalidArgumentError(`${path} is not a log directory`, {
    file: path,
    hint: 'name the directory that holds the partition directories',
  })
}

/** The partitions of a root that a broker serves, without those that are being deleted. */
export function livePartitions(root: DataRootPath): readonly PartitionPath[] {
  return root.partitions.filter(({ name, hasLog }) => hasLog && isLivePartitionFolder(name))
}
