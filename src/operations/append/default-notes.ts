import { defaultText, type TopicConfigs } from '../../internal-topics/placement/topic-configs.ts'

/** Names a default of the broker or the cluster that replaces the records' timestamps. */
export function defaultNotes(configs: TopicConfigs): readonly string[] {
  return configs
    .from('broker', 'cluster')
    .filter(({ name, value }) => name === 'message.timestamp.type' && value === 'LogAppendTime')
    .map(
      (each) =>
        `${defaultText(each)} replaces the timestamps; --config ${each.name}=CreateTime keeps them`,
    )
}
