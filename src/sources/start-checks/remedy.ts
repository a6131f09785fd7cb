/**
 * Words the hints on how to repair a partition that a broker refuses to load. A `refusal` is the
 * error at which loading it has failed (sources/start-checks/load-trial.ts).
 */
import { basename, join, resolve } from 'node:path'
import { CorruptBatchError, CorruptCheckpointError, type KafkatsError } from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import {
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  OverlayFileSystem,
  PARTITION_METADATA_NAME,
  LOG_DIR_CHECKPOINTS,
  SWAP_SUFFIX,
} from '../../storage/index.ts'
import {
  knownTopicId,
  noTopicIdHint,
  rewriteTopicId,
  topicIdProblem,
  type Siblings,
  type TopicIdSource,
} from '../locate/partition/topic-ids.ts'
import { topicIdsInLogs } from './metadata-log.ts'
import { adoptPartitionCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { advice, adviceOf, kafkats } from '../../base/text/advice.ts'

/**
 * Returns the hint for a partition that a broker does not load.
 *
 * @param displayPath the partition directory as the user named it
 */
export function remedyFor(fs: FileSystem, refusal: KafkatsError, displayPath: string): Advice {
  const rebuild = rebuildOf(fs, refusal, displayPath)
  if (rebuild !== undefined) return rebuild.hint
  const salvage = salvageHint(displayPath)
  const hint = directRemedyFor(fs, refusal)
  return hint === undefined ? salvage : advice`${hint}; or ${salvage}`
}

/** The advice to rebuild a side file, such as a checkpoint, with `reindex`. */
export interface Rebuild {
  readonly hint: Advice
  /** Whether `reindex` needs the topic id, which the user has to look up. */
  readonly needsId: boolean
}

/**
 * Returns how `reindex` removes the cause of a refusal, or undefined if the cause is not a side
 * file that it rebuilds.
 *
 * @param displayPath the partition directory as the user named it
 */
export function rebuildOf(
  fs: FileSystem,
  refusal: KafkatsError,
  displayPath: string,
): Rebuild | undefined {
  const name = refusal.file === undefined ? '' : basename(refusal.file)
  if (!(refusal instanceof CorruptCheckpointError) || !isRebuiltSideFile(name)) return undefined
  const needsId = name === PARTITION_METADATA_NAME && !hasTopicId(fs, displayPath)
  return {
    hint: needsId
      ? noTopicIdHint(displayPath)
      : advice`${kafkats('reindex', { dirs: [displayPath] })} rebuilds ${name}`,
    needsId,
  }
}

/**
 * Returns the hint to salvage the valid batches, which works whatever the damage is.
 * @param displayPath the partition directory as the user named it
 */
export function salvageHint(displayPath: string): Advice {
  return advice`${kafkats('recover', { dirs: [displayPath], flags: ['--salvage', 'DIR'] })} copies the valid batches to a new directory`
}

/**
 * Returns the hint that removes the cause of a refusal itself, or undefined if salvaging the
 * batches is the only way.
 */
export function directRemedyFor(fs: FileSystem, refusal: KafkatsError): Advice | undefined {
  const { file } = refusal
  if (file?.endsWith(LOG_SUFFIX + SWAP_SUFFIX) && fs.exists(file.slice(0, -SWAP_SUFFIX.length))) {
    return advice`the segments that the .swap files were to replace still exist: move all .swap files out of the directory, and try again`
  }
  // The hint of a damaged batch proposes `verify`, which would lead the user back to this hint.
  return refusal instanceof CorruptBatchError ? undefined : adviceOf(refusal)
}

/**
 * Returns the hint for a missing `partition.metadata`.
 *
 * @param displayPath the partition directory as the user named it
 * @param state the metadata of the partition's node
 */
export function missingTopicIdHint(
  fs: FileSystem,
  displayPath: string,
  topicIdOf?: TopicIdSource,
  siblings?: Siblings,
  state?: MetadataState,
): Advice {
  const { overlay } = tryRebuildingTopicId(fs, displayPath, topicIdOf, siblings)
  if (overlay.exists(join(resolve(displayPath), PARTITION_METADATA_NAME))) {
    return advice`${kafkats('reindex', { dirs: [displayPath] })} writes it`
  }
  return advice`${kafkats('reindex', { dirs: [displayPath], flags: ['--topic-id', 'ID'] })} writes it, and "kafka-topics.sh --describe" shows the id; if no cluster has the topic, ${adoptPartitionCommand(displayPath, state)} gives it one`
}

/** Whether `reindex` finds the topic id of a partition whose `partition.metadata` cannot be read. */
function hasTopicId(fs: FileSystem, displayPath: string): boolean {
  return tryRebuildingTopicId(fs, displayPath).damage === undefined
}

/** Rebuilds `partition.metadata` in memory, as `reindex` does without `--topic-id`. */
function tryRebuildingTopicId(
  fs: FileSystem,
  displayPath: string,
  topicIdOf = topicIdsInLogs(fs),
  siblings?: Siblings,
): { readonly overlay: FileSystem; readonly damage: KafkatsError | undefined } {
  const dir = resolve(displayPath)
  const overlay = new OverlayFileSystem(fs)
  if (topicIdProblem(fs, dir) === undefined) return { overlay, damage: undefined }
  return {
    overlay,
    damage: rewriteTopicId(overlay, dir, knownTopicId(fs, dir, topicIdOf, siblings)),
  }
}

/** Whether `reindex` rebuilds a file of this name if it cannot be read. */
function isRebuiltSideFile(name: string | undefined): boolean {
  return [LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME, ...LOG_DIR_CHECKPOINTS].some(
    (each) => each === name,
  )
}
