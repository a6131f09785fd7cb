import type { Interfaces } from '@oclif/core'
import type { MountedPaths, MountOptions } from '../../operations/mount/mounted-paths.ts'
import {
  isInStore,
  isOrdinary,
  parseS3Url,
  refuseOtherArchive,
  refuseOtherUrl,
  refuseStore,
} from '../../operations/mount/store-paths.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { walkToEnd } from '../../operations/library/operation.ts'
import { checkS3Endpoint, keyFilesOf } from '../flags/remote.ts'
import { runWalk, startProgress } from '../progress.ts'

/** The names of arguments, and the value names of flags, that stand for a directory. */
const DIRECTORY = /^(dir|directory|folder|path|root|source|destination|backup)$/i

/** How a command reads the paths among its arguments. */
export interface Reading extends Pick<MountOptions, 'topic'> {
  /** How many of the arguments, from the first on, are read. The others are written. */
  readonly sourceCount: number
  /** See {@link MountOptions}. */
  readonly readsLittle?: boolean
  /** Reading continues after a damaged object. */
  readonly skipsDamage: boolean
}

/** What oclif has parsed. */
export interface CommandLine {
  readonly argv: unknown[]
  readonly args: Record<string, unknown>
  readonly flags: Record<string, unknown>
}

interface RemoteFlags {
  readonly remote?: string
  readonly 'remote-key'?: string[]
  readonly 's3-endpoint'?: string
  readonly follow?: boolean
  readonly quiet?: boolean
  /** It makes a command write that otherwise only reads. */
  readonly execute?: boolean
}

/** That of a command which stops at damage unless it has `--skip-damaged`. */
export function recordReading({ argv, flags }: CommandLine): Reading {
  return { sourceCount: argv.length, skipsDamage: flags['skip-damaged'] === true }
}

/** Throws InvalidArgumentError if a bucket or an archive is named where a command writes, or reads a plain file. */
export function refuseStores(
  line: CommandLine,
  input: { readonly args: object | undefined; readonly flags: Interfaces.FlagInput | undefined },
  sourceCount: number,
): void {
  const argNames = Object.keys(input.args ?? {})
  const ofArgs = line.argv
    .map((value, i) => ({ kind: argNames[i] ?? argNames.at(-1), value }))
    .slice(sourceCount)
  const ofFlags = Object.entries(input.flags ?? {}).map(([name, flag]) => ({
    kind: flag.type === 'option' ? String(flag.helpValue) : undefined,
    value: line.flags[name],
  }))
  for (const { kind = '', value } of [...ofArgs, ...ofFlags]) {
    if (typeof value !== 'string') continue
    if (DIRECTORY.test(kind) || (/^file$/i.test(kind) && parseS3Url(value) !== undefined))
      refuseStore(value)
  }
}

/**
 * Opens the buckets and archives that a command line names, and puts the paths that lead into them in the place of the named ones.
 * @returns undefined, having loaded nothing, if all paths are ordinary
 */
export async function mountPaths(
  line: CommandLine,
  reading: Reading,
  observers: Pick<Required<MountOptions>, 'onNote' | 'onDamage'>,
): Promise<MountedPaths | undefined> {
  const flags: RemoteFlags = line.flags
  const { remote, 's3-endpoint': s3Endpoint } = flags
  const paths = line.argv.slice(0, reading.sourceCount).map(String)
  const keyFiles = keyFilesOf(flags['remote-key'])
  checkS3Endpoint(s3Endpoint)
  for (const path of [...paths, remote ?? '']) {
    refuseOtherUrl(path)
    refuseOtherArchive(path)
  }
  if (flags.execute === true) for (const path of paths) refuseStore(path)
  if (remote !== undefined && paths.length === 0) {
    throw new InvalidArgumentError(
      '--remote needs a log directory or a partition directory to join the bucket to',
      {
        hint: 'to read a bucket alone, name it as the path',
      },
    )
  }
  if (remote === undefined && paths.every((path) => !isInStore(path) && isOrdinary(path)))
    return undefined
  const { MountedPaths } = await import('../../operations/mount/mounted-paths.ts')
  const mounted = await MountedPaths.open(paths, {
    ...{
      remote,
      keyFiles,
      s3Endpoint,
      topic: reading.topic,
      readsLittle: reading.readsLittle === true,
    },
    onNote: flags.quiet === true ? () => undefined : observers.onNote,
    onDamage: reading.skipsDamage ? observers.onDamage : undefined,
    runWalk: flags.quiet === true ? (walk) => walkToEnd(walk, {}) : withArchiveProgress,
  })
  if (mounted === undefined) return undefined
  if (flags.follow === true) {
    mounted.close()
    throw new InvalidArgumentError(
      '--follow does not see what is added to a bucket or an archive',
      {
        hint: 'read that without --follow, and then follow the directory of the broker',
      },
    )
  }
  line.argv.splice(0, paths.length, ...mounted.paths)
  for (const [name, value] of Object.entries(line.args))
    line.args[name] = mounted.paths[paths.indexOf(value as string)] ?? value
  // Other threads do not see what is mounted.
  line.flags['threads'] = 1
  return mounted
}

async function withArchiveProgress(
  walk: Generator<number, void, void>,
  totalBytes: number,
): Promise<void> {
  const progress = await startProgress({ text: 'Reading the archive', totalBytes })
  await runWalk(walk, progress).finally(() => progress.stop())
}
