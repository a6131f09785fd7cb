import { MAX_INT32, MAX_INT64 } from '../../base/bytes/limits.ts'
import { MIRROR_NAME } from '../../internal-topics/placement/mirror-directory.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** With these configs a broker deletes nothing by itself, whatever the configs of the topics say, and no topic for a client. */
export const KEEPING_CONFIG: ConfigProperties = {
  'log.retention.check.interval.ms': String(MAX_INT64),
  'log.cleaner.enable': 'false',
  'offsets.retention.minutes': String(MAX_INT32),
  'delete.topic.enable': 'false',
}

export const KEEPING_NOTE = `this mirror keeps what its cluster has deleted, so nothing expires or is compacted, and clients cannot delete records, topics or groups; for an ordinary broker, serve a copy without ${MIRROR_NAME}`
