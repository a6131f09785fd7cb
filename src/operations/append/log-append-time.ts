import {
  defaultText,
  type TopicConfigs,
} from '../../kafka/internal-topics/placement/topic-configs.ts'

/**
 * Returns a note for an append to a directory if a default of the broker or the cluster sets
 * `message.timestamp.type=LogAppendTime`. The log then replaces the timestamps of the records,
 * although the topic's own configs do not show that.
 */
export function logAppendTimeNotes(configs: TopicConfigs): readonly string[] {
  return configs
    .from('broker', 'cluster')
    .filter(({ name, value }) => name === 'message.timestamp.type' && value === 'LogAppendTime')
    .map(
      (each) =>
        `${defaultText(each)} replaces the timestamps; --config ${each.name}=CreateTime keeps them`,
    )
}
