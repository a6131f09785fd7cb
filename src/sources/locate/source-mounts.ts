import { type FileSystem, findLayer, MountedFileSystem, type Mounts } from '../../storage/index.ts'

/**
 * The services that the mounts of a source offer to the code that resolves and searches paths. A
 * mount presents a bucket, an archive, a stream or a renamed file as ordinary directories and files
 * (storage/files/mounts.ts). sources/mount/mounted-paths.ts implements this interface.
 */
export interface SourceMounts extends Mounts {
  /**
   * Converts the internal paths in a path or a sentence to the form that the user gave, such as the
   * URL of a bucket.
   */
  toDisplayText(text: string): string
  /**
   * Returns the error for a named file whose content has shown that it cannot be used, or undefined
   * for any other path.
   */
  refusalOf(path: string): Error | undefined
  /**
   * Presents the given `.log` files of a directory, of which some are renamed, as one partition
   * directory, and returns its path.
   */
  joinLogs(dir: string, logs: readonly string[]): string
  /**
   * Returns the directory or archive that the user named, if `path` replaces it and stands for only
   * a part of it. Otherwise returns undefined.
   */
  containerOf(path: string): string | undefined
  /** Whether the command reads a file under another path, or a directory as tiered storage. */
  isMounted(path: string): boolean
  /**
   * Runs `look` on files that the command does not need, so that a failed read in it does not fail
   * the command.
   */
  withoutFailure<T>(look: () => T): T
  /** The flags with which another command reaches the same S3 server. */
  readonly s3Flags: readonly string[]
  /**
   * The symbolic links in archives that are named like partition directories or their files. They
   * do not appear in any listing.
   */
  readonly links: readonly string[]
}

/**
 * Returns the mounts of a file system, or undefined if all paths of the source are ordinary paths
 * on the disk.
 */
export function mountsOf(fs: FileSystem): SourceMounts | undefined {
  return findLayer(fs, MountedFileSystem<SourceMounts>)?.mounts
}
