import { basename, dirname } from 'node:path'
import type { FileSystem } from '../../storage/index.ts'
import { type Mounted, ReadOnlyMount } from '../objects/read-only-mount.ts'
import { PartitionView } from './partition-view.ts'
import type { RemoteFile } from './remote-files.ts'

/**
 * A partition directory with files from a bucket: either a partition's log, or a single segment.
 */
export type TieredDirectory = PartitionView | { readonly files: ReadonlyMap<string, RemoteFile> }

/** A directory in which some or all partition directories come from a bucket. */
export interface TieredParent {
  /**
   * Returns the names that replace the directory's real entries. If absent, the real entries are
   * listed.
   */
  readonly names?: () => Iterable<string>
  /**
   * Returns the virtual partition directory with a name, or undefined to leave that entry as it is.
   * It is called once for each name.
   */
  readonly open: (name: string) => TieredDirectory | undefined
}

/**
 * A file system layer that presents the partitions of tiered storage as ordinary, read-only
 * partition directories.
 */
export class TieredMount extends ReadOnlyMount {
  /** The directories that contain such partitions, keyed by absolute path. */
  readonly #parents: ReadonlyMap<string, TieredParent>
  readonly #opened = new Map<string, TieredDirectory | undefined>()

  constructor(below: FileSystem, parents: ReadonlyMap<string, TieredParent>) {
    super(below)
    this.#parents = parents
  }

  /**
   * The views of the partitions that have been accessed, keyed by the absolute paths of their
   * directories.
   */
  get views(): ReadonlyMap<string, PartitionView> {
    return new Map(
      [...this.#opened].filter(
        (entry): entry is [string, PartitionView] => entry[1] instanceof PartitionView,
      ),
    )
  }

  /** Returns the virtual partition directory at an absolute path, or undefined if there is none. */
  directoryAt(dir: string): TieredDirectory | undefined {
    const parent = this.#parents.get(dirname(dir))
    if (parent !== undefined && !this.#opened.has(dir))
      this.#opened.set(dir, parent.open(basename(dir)))
    return this.#opened.get(dir)
  }

  /**
   * Returns the file at an absolute path if it comes from a bucket and its directory has already
   * been accessed.
   */
  fileAt(path: string): RemoteFile | undefined {
    return this.#opened.get(dirname(path))?.files.get(basename(path))
  }

  protected find(path: string): Mounted {
    const names = this.#parents.get(path)?.names
    if (names !== undefined) return { kind: 'directory', names }
    const own = this.directoryAt(path)
    if (own !== undefined) {
      return {
        kind: 'directory',
        names: () => [...own.files.keys(), ...(isJoined(own) ? this.below.list(path) : [])],
      }
    }
    const around = this.directoryAt(dirname(path))
    if (around === undefined) return 'below'
    return around.files.get(basename(path)) ?? (isJoined(around) ? 'below' : 'absent')
  }
}

/**
 * Whether the remote files are added to a local partition directory, whose own files stay visible.
 */
function isJoined(directory: TieredDirectory): boolean {
  return directory instanceof PartitionView && directory.source.local !== undefined
}
