import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC,
} from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { newTopic } from '../../../src/server/topics/topic-manager.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'
import { deleteTopic } from '../../support/whole-steps.ts'

it('no topic gets the name of the metadata log, not even for a moment', async () => {
  const broker = await served()
  const { metadata, topics } = broker.services
  const changes = [vi.spyOn(metadata, 'change'), vi.spyOn(metadata, 'apply')]
  const request = { topics: [{ name: METADATA_TOPIC }], allowAutoTopicCreation: true }
  const answer = await callJson(await connected(broker), 'Metadata', 7, request)
  expect(answer).toMatchObject({ topics: [{ errorCode: 3 }] })
  expect(() => topics.create(METADATA_TOPIC, 1, new Map())).toThrow('choose another')
  for (const change of changes) expect(change).not.toHaveBeenCalled()
})

it('a root that has such a topic starts, and its deletion leaves the metadata log', async () => {
  const dir = temporaryDir()
  const first = await served({ dir })
  first.services.metadata.apply([newTopic(METADATA_TOPIC, 1)])
  await first.close()
  const { metadata, topics } = (await served({ dir })).services
  deleteTopic(topics, metadata.image.topics.get(METADATA_TOPIC) ?? expect.fail('no topic'))
  expect([metadata.image.topics.size, existsSync(join(dir, METADATA_DIR_NAME))]).toEqual([0, true])
})
