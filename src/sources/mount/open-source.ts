/**
 * Opens the source of a command, which is the set of logs that its paths select
 * (sources/locate/source.ts). Paths that lead into buckets, archives, streams or renamed files are
 * mounted first, so that they appear as ordinary directories (sources/mount/mounted-paths.ts).
 */
import { basename, dirname, resolve } from 'node:path'
import { CorruptBatchError, InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import {
  diskFileSystem,
  type FileSystem,
  inStoredCase,
  isLogDir,
  parseFileName,
  parsePartitionDir,
} from '../../storage/index.ts'
import { finishHint } from '../hints.ts'
import { findCutSegment } from '../locate/partition/repair-backup.ts'
import { chosenTopicsOf, Source, type SourceOptions } from '../locate/source.ts'
import type { TopicSelection } from '../locate/topic-selection.ts'
import type { MountedPaths, MountOptions } from './mounted-paths.ts'
import {
  isFileOnDisk,
  isInStore,
  isOrdinary,
  lacksSegments,
  refuseOtherArchive,
  refuseOtherUrl,
} from './store-paths.ts'
import { findStandalonePath } from './standalone-paths.ts'
import { findTerminalNoteOfLog } from '../scan/terminal-copy.ts'
import { type Omission, Omissions } from '../omission.ts'

/** The options of {@link openSource}. {@link MountOptions} describes those that concern mounts. */
export interface OpenSourceOptions
  extends
    SourceOptions,
    Pick<MountOptions, 'remote' | 's3Endpoint' | 'noSignRequest' | 'skipsDamage' | 'runWalk'>,
    Partial<Pick<MountOptions, 'keyFiles' | 'readsLittle' | 'signal' | 'byNameOnly'>> {
  /**
   * The file system through which ordinary paths are read in a dry run. The default is the real
   * disk.
   */
  readonly disk?: FileSystem | undefined
}

/**
 * A source together with the buckets and archives behind its paths. Any number of sources can be
 * open at once. The owner must close it.
 */
export class OpenedSource extends Source {
  declare readonly mounts: MountedPaths | undefined
  /**
   * Everything that the source reads, as the user named it: the paths, the tiered storage and its
   * key files.
   */
  readonly inputPaths: readonly string[]
  override readonly remoteFlags: readonly string[]
  /** The files that {@link noteCause} has already examined. */
  readonly #explained = new Set<string>()

  constructor(
    paths: readonly string[],
    options: Omit<OpenSourceOptions, 'runWalk'> = {},
    mounted?: MountedPaths,
  ) {
    super(mounted?.fileSystem() ?? options.disk ?? diskFileSystem, mounted?.paths ?? paths, options)
    const { remote, keyFiles = [] } = options
    this.openResources = []
    this.inputPaths = [
      ...paths,
      ...(remote === undefined ? [] : [remote]),
      ...new Map(keyFiles).values(),
    ]
    this.remoteFlags = [
      ...(remote === undefined ? [] : ['--remote', remote]),
      ...[...keyFiles].flatMap(([id, file]) => ['--remote-key', `${id}=${file}`]),
      ...(mounted?.s3Flags ?? []),
    ]
  }

  override toDisplayText(text: string): string {
    return this.mounts?.asNamed(text) ?? text
  }

  /**
   * Completes the hint of an error with the facts that this source has, and makes the error name
   * buckets and objects as the user knows them.
   * @param commandHint an additional hint from the running command
   */
  toDisplayError<E>(error: E, commandHint?: string): E {
    if (error instanceof CorruptBatchError) this.noteCause(error.file)
    const context = {
      commandHint,
      replicaHint: error instanceof CorruptBatchError ? this.replicaHint(error) : undefined,
      displayDir: (dir: string): string => this.displayDir(dir),
    }
    if (this.mounts !== undefined) return this.mounts.toDisplayError(error, context)
    if (error instanceof KafkatsError) finishHint(error, context)
    return error
  }

  /**
   * Emits a note if a segment looks damaged because it was copied through a terminal. A renamed
   * file has already had that note when it was opened.
   */
  noteCause(file: string | undefined): void {
    if (file === undefined || parseFileName(basename(file))?.kind !== 'log') return
    if (this.#explained.has(file) || this.mounts?.originOf(file).isOverNetwork === true) return
    if (this.mounts?.objectOf(file) !== undefined || this.mounts?.isRenamed(file) === true) return
    this.#explained.add(file)
    const note = findTerminalNoteOfLog(this.fs, file)
    if (note !== undefined) this.note(note)
  }

  /**
   * @param hasFailed whether the caller already has an error, so that a failed read need not be
   * reported as well
   */
  override close(hasFailed = false): readonly Omission[] {
    this.mounts?.close(hasFailed)
    return super.close()
  }
}

/**
 * Opens a source for the paths that the user typed. The code for buckets and archives is loaded
 * only if a path may need it.
 */
export async function openSource(
  typed: readonly string[],
  options: OpenSourceOptions,
): Promise<OpenedSource> {
  const { remote, keyFiles = new Map<string, string>(), readsLittle = false } = options
  const paths = typed.map(inStoredCase)
  checkS3Endpoint(options.s3Endpoint)
  for (const path of [...paths, remote ?? '']) {
    refuseOtherUrl(path)
    refuseOtherArchive(path)
  }
  if (remote !== undefined && paths.length === 0) {
    throw new InvalidArgumentError(
      '--remote needs a log directory or a partition directory to join the bucket to',
      { hint: 'to read a bucket alone, name it as the path' },
    )
  }
  const topics = chosenTopicsOf(options)
  // With `--topic` and a shell's `data/*`, files outside the chosen partitions are not identified
  // by their contents, whatever they are.
  const byNameOnly = (path: string): boolean =>
    options.byNameOnly?.(path) === true ||
    (topics !== undefined &&
      paths.length > 1 &&
      isFileOnDisk(path) &&
      !isChosenDir(dirname(resolve(path)), topics))
  const isOnDisk = (path: string): boolean =>
    !isInStore(path) &&
    isOrdinary(path, diskFileSystem) &&
    (byNameOnly(path) ||
      (findStandalonePath(path) === undefined &&
        !lacksSegments(path, diskFileSystem) &&
        findCutSegment({ fs: diskFileSystem, dir: path }) === undefined))
  if (remote === undefined && paths.every(isOnDisk)) return new OpenedSource(paths, options)

  const { MountedPaths } = await import('./mounted-paths.ts')
  const onNote = (text: string): void => options.onNote?.(text)
  const { omissions = new Omissions(onNote) } = options
  const mounted = await MountedPaths.open(paths, {
    ...options,
    omissions,
    topics,
    keyFiles,
    readsLittle,
    byNameOnly,
    onNote,
  })
  return new OpenedSource(paths, { ...options, omissions }, mounted)
}

/**
 * Whether a directory is a partition of a chosen topic. A log directory such as `broker-1` is named
 * like a partition, but never matches an expression.
 */
function isChosenDir(dir: string, topics: TopicSelection): boolean {
  const topic = parsePartitionDir(basename(dir))?.topic
  if (topic === undefined || !topics.has(topic)) return false
  return topics.isNamed(topic) || !isLogDir(diskFileSystem, dir)
}

/** Throws InvalidArgumentError for a value of `--s3-endpoint` that is no URL. */
function checkS3Endpoint(value: string | undefined): void {
  if (value === undefined || (/^https?:\/\//i.test(value) && URL.canParse(value))) return
  throw new InvalidArgumentError(
    `--s3-endpoint ${value} is not a URL that begins with http:// or https://`,
  )
}
