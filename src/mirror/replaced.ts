import { basename, dirname, join } from 'node:path'
import type { GroupCommit } from '../client/group-offsets.ts'
import { runToCompletion } from '../concurrency/steps.ts'
import type { TopicImage } from '../internal-topics/metadata/image.ts'
import { UNFINISHED_TOPIC } from '../internal-topics/placement/mirror-directory.ts'
import { copyFiles } from '../server/adopt/copy-partition.ts'
import {
  diskFileSystem as fs,
  type Log,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  removeTree,
  REPLACED_TOPICS_FOLDER,
  writeOffsetCheckpoint,
} from '../storage/index.ts'
import { MirrorFolder } from './folder.ts'
import { MirroredOffsets } from './groups.ts'

/**
 * Moves a topic, with its configs, log start offsets and committed offsets, into a log directory of its own inside the mirror.
 * That directory is complete before the mirror gives the topic up, so a crash leaves at worst a second copy.
 * @returns the path of the new log directory
 */
export function moveReplacedTopic(
  folder: MirrorFolder,
  topic: TopicImage,
  { commits, nowMs }: { readonly commits: readonly GroupCommit[]; readonly nowMs: number },
): string {
  const parent = join(folder.root, REPLACED_TOPICS_FOLDER, topic.name)
  const staged = join(parent, UNFINISHED_TOPIC)
  if (fs.exists(staged)) removeTree(fs, staged)
  const logs = topic.partitions.map((_, partition) => folder.log(topic.name, partition))
  linkLogs(logs, staged, topic.topicId)
  const own = MirrorFolder.openAround(staged, topic, folder.image.topicConfigs.get(topic.name))
  try {
    new MirroredOffsets(own.offsetsLog()).commit(commits)
  } finally {
    own.close()
  }
  const dir = unusedPath(parent, nowMs)
  fs.rename(staged, dir)
  for (const each of [parent, dirname(parent), folder.root]) fs.syncDirectory(each)
  folder.remove(topic)
  return dir
}

function linkLogs(logs: readonly Log[], root: string, topicId: string): void {
  for (const log of logs) {
    // Only closed segments are linked, which takes no space.
    if (log.segments.at(-1)?.size !== 0) log.roll()
    runToCompletion(copyFiles(fs, log.dir, join(root, basename(log.dir)), { topicId, link: true }))
  }
  const write = (name: string, offsetOf: (log: Log) => bigint): void => {
    const offsets = new Map(logs.map((log) => [basename(log.dir), offsetOf(log)]))
    writeOffsetCheckpoint(fs, join(root, name), offsets)
  }
  write(LOG_START_OFFSET_CHECKPOINT_NAME, (log) => log.logStartOffset)
  write(RECOVERY_POINT_CHECKPOINT_NAME, (log) => log.logEndOffset)
}

/** A name such as `20260131T120000Z`, so that names sort by age. */
function unusedPath(parent: string, ms: number): string {
  const path = join(parent, new Date(ms).toISOString().replace(/[-:]|\.\d+/g, ''))
  return fs.exists(path) ? unusedPath(parent, ms + 1000) : path
}
