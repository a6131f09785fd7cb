/**
 * Decides from a log directory's files whether a partition uses tiered storage (KIP-405), and which
 * of its offsets are only in remote storage.
 */
import { basename, dirname, resolve } from 'node:path'
import {
  checkpointedName,
  knownEpochs,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  parsePartitionDir,
  segmentBases,
} from '../../../storage/index.ts'
import type { ConfigValues } from '../metadata/image.ts'
import { bestEffort, ifIntact } from '../../../base/machine-failure.ts'
import type { NodeLayout } from './node-layout.ts'

/**
 * The two start offsets of a tiered partition. The offsets from `logStartOffset` up to, but
 * excluding, `localLogStartOffset` are only in remote storage.
 */
export interface Tiering {
  /** The first offset that a consumer may read. */
  readonly logStartOffset: bigint
  /** The first readable offset that is on this disk. */
  readonly localLogStartOffset: bigint
  /** Whether the metadata log confirms the tiering. If false, only the checkpoints suggest it. */
  readonly isCertain: boolean
}

/** Returns whether Kafka keeps older segments of a topic with these configs in remote storage. */
export function isTiered(configs: ConfigValues | undefined): boolean {
  return configs?.get('remote.storage.enable')?.trim().toLowerCase() === 'true'
}

/**
 * Returns the start offsets of a tiered partition, or undefined if the partition is not tiered.
 *
 * @param node the layout of the log directory that holds `dir`, or undefined if `dir` is in none
 */
export function tieringOf(node: NodeLayout | undefined, dir: string): Tiering | undefined {
  const starts = node && startsOf(node, dir, firstBaseOf(node, dir))
  return starts && decideTiering(node, starts)
}

/**
 * Works like {@link tieringOf}, but also returns undefined if all offsets are on this disk. It
 * reads the metadata log only if the checkpoints reach below the first segment, so a command that
 * reads one ordinary partition does not pay for that.
 *
 * @param firstBase the base offset of the first segment, if the caller has listed the directory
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
  return decideTiering(node, starts)
}

/** The start of a partition according to each of its files. */
interface StartEvidence {
  readonly topic: string
  /**
   * The offset in `log-start-offset-checkpoint`. Kafka always writes it for a tiered partition, and
   * for others only if it is above the first segment's base offset.
   */
  readonly checkpoint: bigint | undefined
  /** Reads the first offset in `leader-epoch-checkpoint`, which reaches back to the log start. */
  readonly firstEpochStart: () => bigint | undefined
  readonly firstBase: bigint
}

function firstBaseOf({ fs }: NodeLayout, dir: string): bigint {
  return ifIntact(() => segmentBases(fs, resolve(dir)))?.[0] ?? 0n
}

function startsOf(node: NodeLayout, dir: string, firstBase: bigint): StartEvidence | undefined {
  const path = resolve(dir)
  const name = basename(path)
  const parsed = parsePartitionDir(name)
  if (parsed === undefined || parsed.suffix !== undefined) return undefined
  const checkpoints = node
    .viewOf(dirname(path))
    .renewed(node.fs)
    .checkpoint(LOG_START_OFFSET_CHECKPOINT_NAME)
  return {
    topic: parsed.topic,
    checkpoint: checkpoints.get(checkpointedName(name)),
    firstEpochStart: () => knownEpochs(node.fs, path)[0]?.startOffset,
    firstBase,
  }
}

/**
 * Decides by the topic's configs if they are known, and otherwise by the checkpoints.
 *
 * Kafka: LogLoader.load, LogManager.checkpointLogStartOffsetsInDir
 */
function decideTiering(node: NodeLayout, starts: StartEvidence): Tiering | undefined {
  const { topic, checkpoint, firstEpochStart, firstBase } = starts
  const configs = node.configsOf(topic)
  // Both files must reach below the first segment. After a crash an ordinary partition's checkpoint
  // may be stale, but retention truncates the leader epochs at once.
  const isSuggested = (): boolean =>
    (checkpoint ?? firstBase) < firstBase && (firstEpochStart() ?? firstBase) < firstBase
  if (configs === undefined ? !isSuggested() : !isTiered(configs)) return undefined
  return tieringAt(checkpoint, firstBase, configs !== undefined)
}

/**
 * Returns the start offsets of a partition that counts as tiered, from its checkpointed log start
 * offset and the base offset of its first segment.
 */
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
