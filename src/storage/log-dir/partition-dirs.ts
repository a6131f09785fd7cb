import { NotAPartitionError } from '../../base/errors.ts'
import type { FileSystem } from '../files/file-system.ts'
import { entriesOf, isDirectory } from '../files/file-operations.ts'
import { parsePartitionDir, type ParsedPartitionDir } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'

/** The topics whose directories the log manager skips, because they belong to the node itself. */
const UNMANAGED_TOPICS: readonly string[] = ['__cluster_metadata']

/** A partition directory of a log directory. */
export interface ListedPartitionDir extends ParsedPartitionDir {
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
export function* listPartitionDirs(
  fs: FileSystem,
  logDir: string,
  followsLinks: boolean,
): Generator<ListedPartitionDir, void, void> {
  for (const [name, kind] of entriesOf(fs, logDir)) {
    const parsed = parsePartitionDir(name)
    if (parsed === undefined) continue
    const dir = pathIn(logDir, name)
    const isLive = parsed.suffix === undefined
    const stat = kind === 'other' ? fs.stat(dir) : undefined
    const isLink = stat?.isSymbolicLink === true
    const isRealDir = kind === 'directory' || stat?.isDirectory === true
    if (isLink && isLive && !followsLinks) {
      yield { name, ...parsed, refusal: linkError(dir) }
    } else if (
      (isRealDir || (isLink && isLive && isDirectory(fs, dir))) &&
      !(isLive && UNMANAGED_TOPICS.includes(parsed.topic))
    ) {
      yield { name, ...parsed, refusal: undefined }
    }
  }
}

function linkError(dir: string): NotAPartitionError {
  return new NotAPartitionError(`${dir} is a symbolic link, which is not followed`, {
    file: dir,
    hint: 'replace the link with the directory that it points to, because the broker does not write outside its log directory; --read-only follows the link',
  })
}
