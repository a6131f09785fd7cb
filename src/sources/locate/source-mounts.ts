import { type FileSystem, findLayer, MountedFileSystem, type Mounts } from '../../storage/index.ts'

/** What `sources/mount` knows of the paths of a source that lead into buckets, archives or streams. */
export interface SourceMounts extends Mounts {
  /** Restores the URLs of buckets in a path, or in a sentence that names paths. */
  shown(text: string): string
  /** Why a file that was named cannot be used, if its content has shown that. */
  refusalOf(path: string): Error | undefined
  /** Shows logs of a directory, of which some are renamed, as one partition directory, and returns that. */
  joinLogs(dir: string, logs: readonly string[]): string
  /** The directory or the archive that was named, if a path of the command stands for only a part of it. */
  containerOf(path: string): string | undefined
  /** Whether the command reads a file under another path, or a directory as tiered storage. */
  isMounted(path: string): boolean
  /** Looks at files that the command does not need, so that a failed read is not its failure. */
  withoutFailure<T>(look: () => T): T
  /** The flags with which another command reaches the same server. */
  readonly s3Flags: readonly string[]
  /** The symbolic links in archives that are named like partition directories or their files. No listing shows them. */
  readonly links: readonly string[]
}

/** Undefined if all paths of the source are those of the disk. */
export function mountsOf(fs: FileSystem): SourceMounts | undefined {
  return findLayer(fs, MountedFileSystem<SourceMounts>)?.mounts
}
