import { NotAPartitionError } from '../../base/errors.ts'
import type { FileSystem } from '../files/file-system.ts'
import { entriesOf, isFolder } from '../files/file-operations.ts'
import { parsePartitionFolder, type PartitionFolder } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'

/** The topics whose directories the log manager skips, because they belong to the node itself. */
const OWN_TOPICS: readonly string[] = ['__cluster_metadata']

/** A partition directory of a log directory. */
export interface RootFolder extends PartitionFolder {
  readonly name: string
  /**
   * The reason why the directory must stay offline, which is that it is a symbolic link. It is
   * undefined otherwise.
   */
  readonly refusal: NotAPartitionError | undefined
}

/**
 * Yields the directories of a log directory that a broker's log manager takes for partitions,
 * sorted by name. Retired directories such as `…-delete` are included, with their `suffix`.
 * @param followsLinks whether a link to a directory counts as that directory, as it does for Kafka.
 * It is only for a caller that writes nothing.
 */
export function* rootFolders(
  fs: FileSystem,
  root: string,
  followsLinks: boolean,
): Generator<RootFolder, void, void> {
  for (const [name, kind] of entriesOf(fs, root)) {
    const folder = parsePartitionFolder(name)
    if (folder === undefined) continue
    const dir = pathIn(root, name)
    const isLive = folder.suffix === undefined
    const stat = kind === 'other' ? fs.stat(dir) : undefined
    const isLink = stat?.isSymbolicLink === true
    const isOwnFolder = kind === 'folder' || stat?.isDirectory === true
    if (isLink && isLive && !followsLinks) {
      yield { name, ...folder, refusal: linkError(dir) }
    } else if (
      (isOwnFolder || (isLink && isLive && isFolder(fs, dir))) &&
      !(isLive && OWN_TOPICS.includes(folder.topic))
    ) {
      yield { name, ...folder, refusal: undefined }
    }
  }
}

function linkError(dir: string): NotAPartitionError {
  return new NotAPartitionError(`${dir} is a symbolic link, which is not followed`, {
    file: dir,
    hint: 'replace the link with the directory that it points to, because the broker does not write outside its log directory; --read-only follows the link',
  })
}
