import { basename, dirname, join } from 'node:path'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import { isRetiredNameOf, STRAY_DIR_SUFFIX } from '../storage/index.ts'
import type { OpenedLeader } from '../operations/append/open-as-leader.ts'

/**
 * Returns a message for the caller of `openLog` if its partition is empty because a broker has
 * retired an earlier directory of the same name, by renaming it to `-stray`. The message says how
 * to bring that log back. The list is empty otherwise, and outside a broker's log directory.
 */
export function strayLogNotes({ place: { fs, dir, node }, writer }: OpenedLeader): string[] {
  if (node === undefined) return []
  const logDir = dirname(dir)
  const strays = (writer.log.logEndOffset === 0n ? fs.list(logDir) : [])
    .filter((name) => isRetiredNameOf(name, basename(dir), STRAY_DIR_SUFFIX))
    .map((name) => join(logDir, name))
  const [first] = strays
  if (first === undefined) return []
  const [logs, one] = strays.length === 1 ? ['an earlier log', 'it'] : ['earlier logs', 'the first']
  return [
    `${dir} begins empty, because a broker has set ${logs} of that name aside as ${namesText(strays)}; to bring ${one} back, stop the program, move ${basename(dir)} out of the log directory, and run "kafkats adopt ${shellQuoted(first)} --into ${shellQuoted(logDir)}"`,
  ]
}
