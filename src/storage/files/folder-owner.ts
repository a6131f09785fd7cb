import * as fs from 'node:fs'
import { dirname } from 'node:path'

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants

/**
 * Gives a file or directory that root has just created to the owner and group of the directory it is in: a broker that runs as
 * that user has to open it. Does nothing for other users.
 */
export function leaveToFolderOwner(path: string): void {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = fs.statSync(dirname(path))
  if (uid === 0) return
  // The owner of the directory can put a link in its place meanwhile, and must not get what that leads to.
  const fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
  try {
    fs.fchownSync(fd, uid, gid)
  } catch {
    // Some file systems and containers know no other owner: there it stays with root.
  } finally {
    fs.closeSync(fd)
  }
}
