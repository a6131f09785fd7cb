import { defaultText } from '../../internal-topics/placement/topic-configs.ts'
import { type TopicSettings, withheldText } from '../../sources/locate/topic-settings.ts'

/** Names the defaults that a leader would apply and an append does not, and the one that replaces the records' timestamps. */
export function defaultNotes({ configs, withheld }: TopicSettings): readonly string[] {
  const skipped = withheld.filter(({ name, value }) =>
    name === 'cleanup.policy' ? value.includes('compact') : !name.includes('retention'),
  )
  const stamping = configs
    .from('broker', 'cluster')
    .filter(({ name, value }) => name === 'message.timestamp.type' && value === 'LogAppendTime')
  return [
    ...skipped.map(withheldText),
    ...stamping.map(
      (each) =>
        `${defaultText(each)} replaces the timestamps; --config ${each.name}=CreateTime keeps them`,
    ),
  ]
}
