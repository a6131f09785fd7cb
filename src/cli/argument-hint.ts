import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { MissingPathError } from '../sources/locate/resolve-path.ts'
import { isFileOnDisk } from '../sources/mount/store-paths.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { errorToJson } from './errors.ts'
import type { SpelledCommand } from './flags/spellings.ts'

/**
 * Returns a hint for a positional argument that was probably meant as something else, such as a
 * topic or the value of a flag, or that stands in the wrong place. Returns undefined if no such
 * mistake explains the error.
 * @param line.words the command line as it was typed
 * @param line.args the positional arguments, as the parser found them
 * @param line.isOfCluster whether `--bootstrap-server` was given
 */
export function argumentHint(
  error: unknown,
  { id, flags }: SpelledCommand,
  line: {
    readonly words: readonly string[]
    readonly args: readonly string[]
    readonly isOfCluster: boolean
  },
): string | undefined {
  const { words, args } = line
  const [first = '', second = ''] = args
  // A file followed by something that is no file means that DIR and FILE were swapped.
  const isWriter = id === 'append' || id === 'import'
  if (
    isWriter &&
    !line.isOfCluster &&
    args.length === 2 &&
    isFileOnDisk(first) &&
    !isFileOnDisk(second)
  )
    return `the directory comes first: "kafkats ${id} ${shellQuoted(second)} ${shellQuoted(first)}"`
  // With a cluster, a plain name that is no path was probably meant as a further topic.
  const isReader = id === 'read' || id === 'export'
  if (isReader && line.isOfCluster && /^[\w.-]+$/.test(first) && !existsSync(first))
    return `each topic needs its own flag: --topic ${first}`
  // The remaining cases concern a positional argument that does not exist as a path.
  const { code, file: missingPath } = errorToJson(error)
  const isMissing = error instanceof MissingPathError || code === 'ENOENT'
  if (!isMissing || missingPath === undefined || !args.includes(missingPath)) return undefined
  const quoted = shellQuoted(missingPath)
  if (id === 'append')
    return `this argument names a file of records; --value ${quoted} appends the text itself`
  // If the argument follows a flag that takes no value, it was probably meant as that flag's value.
  const precedingWord = words[words.lastIndexOf(missingPath) - 1] ?? ''
  if (precedingWord === '--count' && /^\d+$/.test(missingPath))
    return `--count takes no number and prints how many records there are; --limit ${missingPath} prints the first ${missingPath}`
  if (
    precedingWord.startsWith('--') &&
    !precedingWord.includes('=') &&
    /^(\d+|true|false)$/.test(missingPath)
  )
    return `${precedingWord} takes no value`
  if ('topic' in flags && args.some((dir) => existsSync(join(dir, `${missingPath}-0`))))
    return `--topic ${quoted} chooses a topic`
  return undefined
}
