/**
 * The names of objects in tiered storage. START is a segment's base offset in 20 digits. Ids have 22 characters of base64url and may
 * contain `-`, so names are cut from the right.
 *
 *   Aiven's plug-in       PREFIX TOPIC-TOPICID/PARTITION/START-SEGMENTID   .log .indexes .rsm-manifest
 *   LocalTieredStorage    TOPIC-PARTITION-TOPICID/START-SEGMENTID          .log .index .timeindex .txnindex
 *                                                                          .leader_epoch_checkpoint .snapshot
 *   Pinterest's uploader  TOPIC-PARTITION/START                            .log .index .timeindex, beside offset.wm
 *
 * Aiven: ObjectKeyFactory.java. Kafka: server/log/remote/storage/RemoteLogSegmentFileset.java
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'

export const MANIFEST_SUFFIX = '.rsm-manifest'
export const INDEXES_SUFFIX = '.indexes'
export const EPOCHS_SUFFIX = '.leader_epoch_checkpoint'
/** The name of the file that marks a partition directory which Pinterest's uploader writes. */
export const WATERMARK_NAME = 'offset.wm'

export interface ObjectName {
  readonly baseOffset: bigint
  /** The id of the remote segment. Undefined for a name as Kafka gives it on the disk. */
  readonly segmentId: string | undefined
  /** The name without its suffix. */
  readonly stem: string
  readonly suffix: string
}

export function parseObjectName(name: string): ObjectName | undefined {
  const [, stem, start, segmentId, suffix] =
    /^((\d{20})(?:-([\w-]{22}))?)(\.[a-z_-]+)$/.exec(name) ?? []
  if (stem === undefined || start === undefined || suffix === undefined) return undefined
  const baseOffset = BigInt(start)
  return baseOffset > MAX_INT64 ? undefined : { baseOffset, segmentId, stem, suffix }
}

/**
 * Splits a directory name into a topic id at its end and the `label` before it. Returns undefined
 * if the name does not end with an id.
 */
export function parseTopicDirectory(
  name: string,
): { readonly label: string; readonly topicId: string } | undefined {
  const [, label, topicId] = /^(.+)-([\w-]{21}[AQgw])$/.exec(name) ?? []
  return label === undefined || topicId === undefined ? undefined : { label, topicId }
}
