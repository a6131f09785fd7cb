import { basename, dirname, resolve } from 'node:path'
import {
  checkpointedName,
  knownEpochs,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  parsePartitionFolder,
  segmentBases,
} from '../../storage/index.ts'
import type { ConfigValues } from '../metadata/image.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import type { NodeLayout } from './node-layout.ts'

/** The two starts of a partition with tiered storage (KIP-405). The offsets from the first up to the second are only in remote storage. */
export interface Tiering {
  /** The first offset that a consumer may read. */
  readonly logStartOffset: bigint
  /** The first of them that is on this disk. */
  readonly localLogStartOffset: bigint
  /** False if no metadata log says so, and only the checkpoints suggest it. */
  readonly isCertain: boolean
}

/** Whether Kafka keeps older segments of a topic with these configs in remote storage. */
export function isTiered(configs: ConfigValues | undefined): boolean {
  return configs?.get('remote.storage.enable')?.trim().toLowerCase() === 'true'
}

/**
 * Undefined for a partition without tiered storage.
 *
 * @param node of the log directory that `dir` is in; undefined if it is in none
 */
export function tieringOf(node: NodeLayout | undefined, dir: string): Tiering | undefined {
  const starts = node && startsOf(node, dir, firstBaseOf(node, dir))
  return starts && decide(node, starts)
}

/**
 * Like {@link tieringOf}, but undefined also if all offsets are on this disk. It reads the metadata log only for a partition whose
 * checkpoints reach back below its first segment, so a command that reads one ordinary partition does not pay for it.
 *
 * @param firstBase of the first segment, from a caller that has listed the directory
 */
export function remoteOffsetsOf(
  node: NodeLayout | undefined,
  dir: string,
  firstBase = node && firstBaseOf(node, dir),
): Tiering | undefined {
  if (node === undefined || firstBase === undefined || firstBase === 0n) return undefined
  const starts = startsOf(node, dir, firstBase)
  if (starts === undefined) return undefined
  const { checkpoint, firstEpochStart } = starts
  // If the leader epochs cannot be read, the metadata log decides.
  if ((checkpoint ?? bestEffort(firstEpochStart) ?? 0n) >= firstBase) return undefined
  return decide(node, starts)
}

interface Starts {
  readonly topic: string
  /** From `log-start-offset-checkpoint`. Kafka always writes it for a tiered partition, for others only if it is above the first base. */
  readonly checkpoint: bigint | undefined
  /** From `leader-epoch-checkpoint`, which reaches back to the log start. */
  readonly firstEpochStart: () => bigint | undefined
  readonly firstBase: bigint
}

function firstBaseOf({ fs }: NodeLayout, dir: string): bigint {
  return ifIntact(() => segmentBases(fs, resolve(dir)))?.[0] ?? 0n
}

function startsOf(node: NodeLayout, dir: string, firstBase: bigint): Starts | undefined {
  const path = resolve(dir)
  const name = basename(path)
  const folder = parsePartitionFolder(name)
  if (folder === undefined || folder.suffix !== undefined) return undefined
  const checkpoints = node
    .viewOf(dirname(path))
    .renewed(node.fs)
    .checkpoint(LOG_START_OFFSET_CHECKPOINT_NAME)
  return {
    topic: folder.topic,
    checkpoint: checkpoints.get(checkpointedName(name)),
    firstEpochStart: () => knownEpochs(node.fs, path)[0]?.startOffset,
    firstBase,
  }
}

/** Kafka: LogLoader.load, LogManager.checkpointLogStartOffsetsInDir */
function decide(node: NodeLayout, starts: Starts): Tiering | undefined {
  const { topic, checkpoint, firstEpochStart, firstBase } = starts
  const configs = node.configsOf(topic)
  // After a crash the checkpoint of an ordinary partition may be stale, but retention has cut its leader epochs at once.
  const isSuggested = (): boolean =>
    (checkpoint ?? firstBase) < firstBase && (firstEpochStart() ?? firstBase) < firstBase
  if (configs === undefined ? !isSuggested() : !isTiered(configs)) return undefined
  return tieringAt(checkpoint, firstBase, configs !== undefined)
}

/** The starts of a partition that counts as tiered, from its checkpointed log start and the base offset of its first segment. */
export function tieringAt(
  checkpoint: bigint | undefined,
  firstBase: bigint,
  isCertain: boolean,
): Tiering {
  const logStartOffset = checkpoint ?? 0n
  return {
    logStartOffset,
    localLogStartOffset: logStartOffset > firstBase ? logStartOffset : firstBase,
    isCertain,
  }
}
