/** Work that the product does in steps, run to its end. */
import { runToCompletion } from '../../src/base/concurrency/steps.ts'
import type { TopicImage } from '../../src/kafka/internal-topics/metadata/image.ts'
import { adoptInSteps, type Adoption, type AdoptOptions } from '../../src/server/adopt/adopt.ts'
import type { GroupCoordinator } from '../../src/server/groups/coordinator.ts'
import type { TopicManager } from '../../src/server/topics/topic-manager.ts'
import { diskFileSystem } from '../../src/storage/index.ts'

export function adopt(
  dirs: readonly string[],
  logDir: string,
  options: AdoptOptions = {},
): Adoption {
  return runToCompletion(adoptInSteps(diskFileSystem, dirs, logDir, options))
}

export function deleteTopic(topics: TopicManager, topic: TopicImage): void {
  runToCompletion(topics.deleteInSteps(topic, 'at once'))
}

/** Resolves when other threads have synced the new partitions. */
export async function addPartitions(topics: TopicManager, topic: TopicImage, total: number) {
  for (const awaited of topics.addPartitionsInSteps(topic, total)) await awaited
}

export function fetchOffsets(
  groups: GroupCoordinator,
  ...query: Parameters<GroupCoordinator['fetchOffsetsInSteps']>
) {
  return runToCompletion(groups.fetchOffsetsInSteps(...query))
}

export function expireOffsets(groups: GroupCoordinator): void {
  runToCompletion(groups.expireOffsetsInSteps())
}
