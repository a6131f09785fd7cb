/**
 * The reserved ids that the metadata records for a replica in place of a real log directory's id.
 *
 * Kafka: common/DirectoryId.java
 */

/** The id for a replica whose broker has not chosen a directory yet. */
export const UNASSIGNED_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAQ'
/**
 * The ids that mean that the controllers do not know the directory. The first, Kafka's MIGRATING,
 * is for replicas from before controllers recorded directories.
 */
export const UNKNOWN_DIRECTORIES: readonly string[] = [
  'AAAAAAAAAAAAAAAAAAAAAA',
  UNASSIGNED_DIRECTORY,
]
const LOST_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAg'

/**
 * Returns whether a replica's directory is online. An unknown directory counts as online, and a
 * lost one never does.
 * @param online the directories in the registration of the replica's broker. If it is empty, all
 * count as online.
 */
export function isDirectoryOnline(id: string | undefined, online: readonly string[]): boolean {
  if (id === undefined || UNKNOWN_DIRECTORIES.includes(id)) return true
  return id !== LOST_DIRECTORY && (online.length === 0 || online.includes(id))
}
