import { basename, dirname, join, sep } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import { hasWindowsShell } from '../../base/platform/user.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { type FileSystem, originOf } from '../../storage/index.ts'
import { mountsOf } from './source-mounts.ts'
import { findPassedOver, isTakenByName, type PassedOver } from './passed-over.ts'
import { type PartitionPath, shownOn } from './resolve-path.ts'

/** A longer command is of no use on a screen. */
const MAX_WORDS = 50

/** The command that a note proposes. */
export type TakingCommand = 'read' | 'verify'

/** One note on all that is passed over, with the commands that take it; none if there is nothing. */
export function passedOverNotes(
  fs: FileSystem,
  found: readonly PassedOver[],
  name: TakingCommand = 'read',
): string[] {
  const verb = name === 'read' ? 'reads' : 'checks'
  const clause = (
    applies: (each: PassedOver) => boolean,
    text: (names: string, own: readonly PassedOver[], isOne: boolean) => string,
  ): string[] => {
    const own = found.filter(applies)
    const names = namesText(own.map(({ path }) => shownOn(fs, path)))
    return own.length === 0 ? [] : [text(names, own, own.length === 1)]
  }
  const clauses = [
    ...clause(isTakenByName, (names, own, isOne) => {
      const which =
        wordsOf(fs, own).length > MAX_WORDS ? 'the first of them' : isOne ? 'it' : 'them'
      const [look, are] = isOne ? ['looks like a log', 'is'] : ['look like logs', 'are']
      return `${names} ${look}, but ${are} left out; ${takingCommand(fs, own, name)} ${verb} ${which}`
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
        const command = takingCommand(fs, own.slice(0, 1), name)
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

/** The note on one partition, for a caller without a source. */
export function notesOnPartition(partition: PartitionPath): string[] {
  const { fs } = partition
  return passedOverNotes(fs, findPassedOver({ fs, paths: [], named: [partition] }, [partition]))
}

/** The command that takes files and directories, in quotes. */
export function takingCommand(
  fs: FileSystem,
  found: readonly PassedOver[],
  name: TakingCommand,
): string {
  const isRemote = found.some(({ path }) => originOf(fs, path).isOverNetwork)
  const flags = isRemote ? (mountsOf(fs)?.s3Flags ?? []).map(shellQuoted) : []
  return `"kafkats ${[name, ...wordsOf(fs, found).slice(0, MAX_WORDS), ...flags].join(' ')}"`
}

/** A pattern stands for the segments of a directory on the disk, if it matches no other entry. */
function wordsOf(fs: FileSystem, found: readonly PassedOver[]): string[] {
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

/** Such as `.log.gz`. */
function endingOf(path: string): string {
  return basename(path).replace(/^[^.]*/, '')
}

function wordOf(fs: FileSystem, path: string): string {
  return shellQuoted(path.startsWith('-') ? `.${sep}${path}` : shownOn(fs, path))
}
