import { join } from 'node:path'
import { tryChange } from '../files/io-errors.ts'
import { passMarkName } from '../files/names.ts'
import type { Log } from '../log/log.ts'

/**
 * Tells the readers of a partition how far a pass of the cleaner may get, until the cleaner's
 * checkpoint does. They could not tell its gaps from lost segments otherwise. A mark is an empty
 * file.
 *
 * @returns removes the mark
 */
export function markPass({ fs, dir }: Log, firstUncleanableOffset: bigint): () => void {
  const path = join(dir, passMarkName(firstUncleanableOffset))
  fs.open(path, 'create').close()
  return () => fs.remove(path)
}

/** {@link markPass} for a broker, whose compaction must not depend on the mark. */
export function tryToMarkPass(log: Log, firstUncleanableOffset: bigint): () => void {
  const path = join(log.dir, passMarkName(firstUncleanableOffset))
  tryChange(() => markPass(log, firstUncleanableOffset))
  return () => tryChange(() => log.fs.remove(path))
}
