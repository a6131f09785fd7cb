import { basename, dirname } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { isTakenIn, wasRunByKafka } from '../../internal-topics/placement/taken-in.ts'
import type { LogPlace } from '../../sources/locate/former-log.ts'
import { parsePartitionFolder, topicIdIn } from '../../storage/index.ts'

/**
 * Refuses a partition that the metadata log of its log directory does not list, because a broker would rename it as a stray. A
 * single node of kafkats takes in the logs of a program, so a program may add one there, and a command may append to it.
 *
 * Throws InvalidArgumentError.
 */
export function refuseUnknownPartition({ fs, dir, node }: LogPlace, isProgram: boolean): void {
  const found = node?.metadata.found
  const folder = parsePartitionFolder(basename(dir))
  if (found === undefined || found.newerRecords.hasUnknownType) return
  if (folder === undefined || folder.suffix !== undefined || folder.topic === METADATA_TOPIC) return
  const known = found.image.topics.get(folder.topic)
  if (known?.partitions[folder.partition] !== undefined) return
  const exists = fs.exists(dir)
  const isOfKafkats = !wasRunByKafka(found.state, found.image.nodeId)
  if (
    isOfKafkats &&
    (isProgram || exists) &&
    isTakenIn(folder, exists ? topicIdIn(fs, dir) : undefined)
  )
    return
  const adopt = `"kafkats adopt DIR --into ${shellQuoted(dirname(dir))}"`
  throw new InvalidArgumentError(
    `the metadata log does not list ${basename(dir)}, so a broker would rename it as a stray`,
    {
      file: dir,
      hint: exists
        ? `move it into a directory DIR outside the log directory, and add it with ${adopt}`
        : `write to a directory DIR outside the log directory and add that with ${adopt}, or create the ${known === undefined ? 'topic' : 'partition'} on the running broker first`,
    },
  )
}
