/**
 * Words the note on skipped entries, which are files and directories that look like logs but that a
 * command does not read (sources/locate/skipped/skipped-entries.ts). The note proposes a command line that does
 * read them.
 */
import { basename, dirname, join, sep } from 'node:path'
import { bestEffort } from '../../../base/machine-failure.ts'
import { hasWindowsShell } from '../../../base/platform/user.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { type FileSystem, originOf } from '../../../storage/index.ts'
import { mountsOf } from '../source-mounts.ts'
import { findSkippedEntries, isReadableIfNamed, type SkippedEntry } from './skipped-entries.ts'
import { type PartitionPath, toDisplayText } from '../resolve-path.ts'

/** The maximum number of paths in a proposed command. A longer command is useless on a screen. */
const MAX_WORDS = 50

/** The command that a note proposes. */
export type ProposedCommand = 'read' | 'verify'

/**
 * Words a single note on all skipped entries, with the commands that would read them. Returns none
 * if `found` is empty.
 */
export function skippedEntryNotes(
  fs: FileSystem,
  found: readonly SkippedEntry[],
  name: ProposedCommand = 'read',
): string[] {
  const verb = name === 'read' ? 'reads' : 'checks'
  const clause = (
    applies: (each: SkippedEntry) => boolean,
    text: (names: string, own: readonly SkippedEntry[], isOne: boolean) => string,
  ): string[] => {
    const own = found.filter(applies)
    const names = namesText(own.map(({ path }) => toDisplayText(fs, path)))
    return own.length === 0 ? [] : [text(names, own, own.length === 1)]
  }
  const clauses = [
    ...clause(isReadableIfNamed, (names, own, isOne) => {
      const which =
        wordsOf(fs, own).length > MAX_WORDS ? 'the first of them' : isOne ? 'it' : 'them'
      const [look, are] = isOne ? ['looks like a log', 'is'] : ['look like logs', 'are']
      return `${names} ${look}, but ${are} left out; ${proposedCommandLine(fs, own, name)} ${verb} ${which}`
    }),
    ...clause(
      ({ kind }) => kind === 'packed',
      (names, [first], isOne) => {
        const cure =
          first?.packer === undefined || originOf(fs, first.path).archive !== undefined
            ? `unpack ${isOne ? 'it' : 'them'} first`
            : `"${first.packer} -dc ${wordOf(fs, first.path)} | kafkats ${name} -" ${verb} ${isOne ? 'it' : 'the first'}`
        return `${names} ${isOne ? 'is' : 'are'} left out, because kafkats does not unpack that format; ${cure}`
      },
    ),
    ...clause(
      ({ kind }) => kind === 'large-archive',
      (names, own, isOne) => {
        const command = proposedCommandLine(fs, own.slice(0, 1), name)
        return `${names} ${isOne ? 'is' : 'are'} left out, and too large to search; ${command} ${verb} ${isOne ? 'it' : 'the first'} if that holds logs`
      },
    ),
    ...clause(
      ({ kind }) => kind === 'unreadable',
      (names, _, isOne) => `${names} cannot be read, and ${isOne ? 'is' : 'are'} left out`,
    ),
  ]
  return clauses.length === 0 ? [] : [clauses.join('; ')]
}

/**
 * Searches one partition directory for skipped entries and words the note on them, for a caller
 * that has no `Source`.
 */
export function skippedEntryNotesOf(partition: PartitionPath): string[] {
  const { fs } = partition
  return skippedEntryNotes(
    fs,
    findSkippedEntries({ fs, paths: [], named: [partition] }, [partition]),
  )
}

/** Words the command line that reads or verifies the skipped entries, in double quotes. */
export function proposedCommandLine(
  fs: FileSystem,
  found: readonly SkippedEntry[],
  name: ProposedCommand,
): string {
  const isRemote = found.some(({ path }) => originOf(fs, path).isOverNetwork)
  const flags = isRemote ? (mountsOf(fs)?.s3Flags ?? []).map(shellQuoted) : []
  return `"kafkats ${[name, ...wordsOf(fs, found).slice(0, MAX_WORDS), ...flags].join(' ')}"`
}

/**
 * Returns the shell words that name the entries. Several segments in a directory on the disk become
 * one pattern, such as `*.log.gz`, if it matches no other entry.
 */
function wordsOf(fs: FileSystem, found: readonly SkippedEntry[]): string[] {
  const groups = Map.groupBy(found, ({ path, kind }) =>
    kind === 'segment' ? join(dirname(path), `*${endingOf(path)}`) : path,
  )
  return [...groups].flatMap(([pattern, own]) => {
    const [dir, ending] = [dirname(pattern), endingOf(pattern)]
    const { archive, isOverNetwork } = originOf(fs, dir)
    const isOnDisk = archive === undefined && !isOverNetwork
    const isExact = (): boolean =>
      bestEffort(() => fs.list(dir))?.filter((name) => name.endsWith(ending)).length === own.length
    const isPlain =
      /^[.\w]+$/.test(ending) && own.every(({ path }) => !basename(path).startsWith('.'))
    return own.length > 1 && isPlain && isOnDisk && !hasWindowsShell() && isExact()
      ? `${wordOf(fs, dir)}${sep}*${ending}`
      : own.map(({ path }) => wordOf(fs, path))
  })
}

/** Returns a file's name from its first dot on, such as `.log.gz`. */
function endingOf(path: string): string {
  return basename(path).replace(/^[^.]*/, '')
}

function wordOf(fs: FileSystem, path: string): string {
  return shellQuoted(path.startsWith('-') ? `.${sep}${path}` : toDisplayText(fs, path))
}
