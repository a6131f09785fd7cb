import { join } from 'node:path'
import { tryChange } from '../files/io-errors.ts'
import { passMarkName } from '../files/names.ts'
import type { Log } from '../log/log.ts'

/**
 * Creates a pass mark, an empty file whose name tells the readers of a partition how far a running
 * pass of the cleaner may get. Until the cleaner's checkpoint has that offset, they could not
 * otherwise tell the gaps of the compaction from lost segments.
 *
 * @returns a function that removes the mark
 */
export function markPass({ fs, dir }: Log, firstUncleanableOffset: bigint): () => void {
  const path = join(dir, passMarkName(firstUncleanableOffset))
  fs.open(path, 'create').close()
  return () => fs.remove(path)
}

/**
 * Works as {@link markPass}, but ignores disk errors, because a broker's compaction must not depend
 * on the mark.
 */
export function tryToMarkPass(log: Log, firstUncleanableOffset: bigint): () => void {
  const path = join(log.dir, passMarkName(firstUncleanableOffset))
  tryChange(() => markPass(log, firstUncleanableOffset))
  return () => tryChange(() => log.fs.remove(path))
}
