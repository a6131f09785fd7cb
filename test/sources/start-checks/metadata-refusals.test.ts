import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import Truncate from '../../../src/commands/truncate.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { makeLogDir } from '../../support/kafka/broker-states.ts'
import {
  appended,
  config,
  NEW_ID,
  partitionRecord,
  topicRecord,
} from '../../support/kafka/broker-states/metadata-log.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'

let logDir: string
beforeEach(() => makeLogDir((logDir = join(temporaryDir(), 'data'))))

const found = (dir = logDir): readonly Finding[] =>
  verified([dir]).findings.filter(({ code }) => /^K(22|24|3[345])/.test(code))

it('the hint removes a second topic of one name', async () => {
  appended([topicRecord('keyed'), partitionRecord([NEW_ID])])(logDir)
  expect(found()).toMatchObject([{ code: 'K22-metadata-records' }])
  const [, words = ''] = /"kafkats truncate ([^"]+)"/.exec(found()[0]?.hint ?? '') ?? []
  expect((await runCommand(Truncate, shellWords(words))).exitStatus).toBe(0)
  expect(found()).toEqual([])
})

it('no hint truncates a later topic', () => {
  appended([{ type: 'EndTransactionRecord', value: {} }])(logDir)
  appended([topicRecord('later'), partitionRecord([NEW_ID])])(logDir)
  expect(found()[0]?.hint).toContain('kafkats adopt')
})

it('such a record is a warning on a node that is no voter', () => {
  const broker = join(unpackedFixture('directories/wiped-controller'), 'b')
  appended([topicRecord('orders')])(broker)
  expect(found(broker)).toMatchObject([{ code: 'K33-metadata-refused' }])
})

it('a small segment.bytes is fatal only from the metadata.version of Kafka 4.1 on', () => {
  config('segment.bytes', '10000')(logDir)
  expect(found()).toMatchObject([{ code: 'K34-topic-config' }])
  expect(found()[0]?.message).toMatch(/keyed.*segment\.bytes/)
  appended([{ type: 'FeatureLevelRecord', value: { name: 'metadata.version', featureLevel: 21 } }])(
    logDir,
  )
  expect(found()).toMatchObject([{ code: 'K35-config-too-old', severity: 'info' }])
})
