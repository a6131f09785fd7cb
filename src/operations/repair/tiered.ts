/**
 * Finds out whether the partition that a command repairs has tiered storage. Such a log may start
 * below its first local segment, and some repairs would do harm to its remote segments.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  isTiered,
  type Tiering,
  tieringAt,
  tieringOf,
} from '../../kafka/internal-topics/placement/tiering.ts'
import { hasRemoteOffsets } from '../../sources/losses/replica-facts.ts'
import { nodeLayoutOf } from '../../sources/locate/resolve-path.ts'
import type { RepairTarget } from './result.ts'
import {
  type ConfigProperties,
  type FileSystem,
  readLogDirState,
  segmentBases,
} from '../../storage/index.ts'

const REMOTE_STORAGE_ENABLE = 'remote.storage.enable'

interface Options {
  readonly fs: FileSystem
  readonly config: ConfigProperties
}

/**
 * Returns the log start offset and the local log start offset of a tiered partition, or undefined
 * if it is not tiered. `--config remote.storage.enable=false` overrules a guess from the
 * checkpoints, but not the metadata log.
 */
export function targetTiering(target: RepairTarget, options: Options): Tiering | undefined {
  const { fs } = options
  const found = tieringOf(target.node ?? nodeLayoutOf(fs, target.dir), target.dir)
  if (found !== undefined || !isDeclaredTiered(options)) return unlessDenied(found, options)
  const [firstBase = 0n] = segmentBases(fs, target.dir)
  return tieringAt(readLogDirState(fs, target.dir)?.logStartOffset, firstBase, true)
}

/** Whether the log may start below its first segment, so that it has to be opened as a tiered one. */
export function opensAsTiered({ dir, node }: RepairTarget, { fs, config }: Options): boolean {
  return hasRemoteOffsets({ fs, dir, node: node ?? nodeLayoutOf(fs, dir) }, config)
}

/**
 * Throws InvalidArgumentError for a partition with tiered storage.
 * @param why the harm that the command would do to it, as a clause for the message
 */
export function refuseTiered(target: RepairTarget, options: Options, why: string): void {
  const tiering = targetTiering(target, options)
  if (tiering === undefined) return
  const isGuess = !tiering.isCertain
  throw new InvalidArgumentError(
    `${target.displayPath} ${isGuess ? 'seems to have' : 'has'} tiered storage, so nothing was changed: ${why}`,
    {
      file: target.displayPath,
      hint: isGuess
        ? `its log starts below its first segment; if the topic is not tiered, give --config ${REMOTE_STORAGE_ENABLE}=false`
        : "leave this to the broker, which knows what is in remote storage: the topic's retention configs delete records, and local.retention.ms frees only the disk",
    },
  )
}

/**
 * Whether the configs enable tiered storage. A partition that was copied without its log directory
 * has no checkpoint, so only `--config` can say that it is tiered.
 */
function isDeclaredTiered({ config }: Options): boolean {
  return isTiered(new Map(Object.entries(config)))
}

/** Drops a mere guess that the partition is tiered if the configs say that it is not. */
function unlessDenied(tiering: Tiering | undefined, { config }: Options): Tiering | undefined {
  const isDenied = config[REMOTE_STORAGE_ENABLE]?.trim().toLowerCase() === 'false'
  return isDenied && tiering?.isCertain === false ? undefined : tiering
}
