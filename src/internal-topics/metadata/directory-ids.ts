/** The ids that stand in for a replica's log directory. Kafka: common/DirectoryId.java */

/** The broker has not chosen a directory yet. */
export const UNASSIGNED_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAQ'
/** The ids of a directory that the controllers do not know. The first dates from before they recorded any. */
export const UNKNOWN_DIRECTORIES: readonly string[] = [
  'AAAAAAAAAAAAAAAAAAAAAA',
  UNASSIGNED_DIRECTORY,
]
const LOST_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAg'

/** @param online the directories in the registration of the replica's broker */
export function isDirectoryOnline(id: string | undefined, online: readonly string[]): boolean {
  if (id === undefined || UNKNOWN_DIRECTORIES.includes(id)) return true
  return id !== LOST_DIRECTORY && (online.length === 0 || online.includes(id))
}
