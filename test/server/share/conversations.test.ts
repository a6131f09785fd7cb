/** Holds the conversations of conversations.txt with kafkats, which must answer as Kafka did. */
import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { ManualClock } from '../../support/manual-clock.ts'
import { served } from '../../support/server/served.ts'
import { readScripts, ShareConversation } from '../../support/server/share-conversation.ts'

const scripts = readScripts(readFileSync(new URL('conversations.txt', import.meta.url), 'utf8'))

it.each(scripts.map(({ name, steps }) => [name, steps] as const))('%s', async (name, steps) => {
  const clock = new ManualClock(Date.now())
  const broker = await served({
    clock,
    brokerConfig: {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'group.share.min.record.lock.duration.ms': '1000',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
      ...(name === 'the limits of members and sessions' && {
        'group.share.max.size': '2',
        'group.share.max.share.sessions': '2',
      }),
    },
  })
  const wait = (ms: number): void => clock.advance(ms)
  const target = { port: broker.address.port, wait, settle: setImmediate, maxWaitMs: 0 }
  using conversation = await ShareConversation.open(target, 'g')
  for (const [index, { command, answer }] of steps.entries()) {
    expect(await conversation.run(command), `step ${index + 1}: ${command}`).toBe(answer)
  }
})
