import { basename, dirname } from 'node:path'
import { shellQuoted } from '../../text/shell-quoted.ts'
import { parsePartitionFolder } from '../../storage/index.ts'

/** Commands of a hint that name no directory; of a cluster it is not known. */
const BARE = /"kafkats (recover|reindex|verify)((?: --[^"]*)?)"(?! on the directory of)/g

/**
 * A hint whose commands can be pasted: where they name no directory they get that of `file`, which is a partition directory, or a file in one or
 * in a log directory.
 */
export function hintFor(file: string, hint: string): string {
  const folder = parsePartitionFolder(basename(file)) === undefined ? dirname(file) : file
  return hint.replace(
    BARE,
    (_, command: string, flags: string) => `"kafkats ${command} ${shellQuoted(folder)}${flags}"`,
  )
}
