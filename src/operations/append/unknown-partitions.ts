import { basename, dirname, join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import {
  BOOTSTRAP_NAME,
  METADATA_TOPIC,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  isAutoRegistered,
  wasRunByKafka,
} from '../../kafka/internal-topics/placement/auto-registration.ts'
import { parsePartitionDir, topicIdIn, type TopicPartition } from '../../storage/index.ts'
import type { PartitionDir } from '../../sources/locate/log-place.ts'

/**
 * Refuses an append to a partition that the metadata log of its log directory does not list,
 * because a broker would rename that partition as a stray.
 *
 * There is one exception. A single kafkats node registers the unlisted logs that a program has
 * created with `openLog`. In the log directory of such a node, a program may therefore create a
 * partition, and a command may append to it once it exists.
 *
 * @param isProgram whether the writer is a program that uses the library, and not one of our
 * commands
 * @throws InvalidArgumentError
 */
export function refuseUnknownPartition(place: PartitionDir, isProgram: boolean): void {
  const { fs, dir, node } = place
  const parsed = parsePartitionDir(basename(dir))
  if (parsed === undefined || parsed.suffix !== undefined || parsed.topic === METADATA_TOPIC) return
  if (!isUnlisted(place, parsed)) return
  const exists = fs.exists(dir)
  const found = node?.metadata.found
  const isOfKafkats = found !== undefined && !wasRunByKafka(found.state, found.image.nodeId)
  const topicId = exists ? topicIdIn(fs, dir) : undefined
  // This is the exception: kafkats and not Kafka has run the node, and will register such a log.
  if (isOfKafkats && (isProgram || exists) && isAutoRegistered(parsed, topicId)) return
  const adopt = `"kafkats adopt DIR --into ${shellQuoted(dirname(dir))}"`
  const lacking = node?.topic(parsed.topic) === undefined ? 'topic' : 'partition'
  throw new InvalidArgumentError(
    `the metadata log does not list ${basename(dir)}, so a broker would rename it as a stray`,
    {
      file: dir,
      hint: exists
        ? `move it into a directory DIR outside the log directory, and add it with ${adopt}`
        : `write to a directory DIR outside the log directory and add that with ${adopt}, or create the ${lacking} on the running broker first`,
    },
  )
}

/**
 * Returns whether the metadata log is known not to list the partition, and false if the metadata
 * cannot tell. A log directory that has only been formatted has no topics yet, so every partition
 * is unlisted there.
 */
function isUnlisted(
  { fs, dir, node }: PartitionDir,
  { topic, partition }: TopicPartition,
): boolean {
  if (node === undefined) return false
  const logDir = dirname(dir)
  if (node.metadataDir === undefined)
    return fs.exists(join(logDir, BOOTSTRAP_NAME)) && node.partitionDirNamesIn(logDir).length === 0
  const { found } = node.metadata
  // Records of a newer Kafka that we cannot read might have created the partition.
  if (found === undefined || found.newerRecords.hasUnknownType) return false
  return found.image.topics.get(topic)?.partitions[partition] === undefined
}
