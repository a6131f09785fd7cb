import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseHostPort } from '../../../src/base/text/host-port.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import {
  AUTHORIZER_CONFIG,
  CLIENTS,
  createForHosts,
  HOSTS,
  RANGE_VERSIONS,
  type RangeAnswers,
  RECORDED_RANGES,
} from '../../support/kafka/acl-ranges.ts'
import { KafkaCluster } from '../../support/kafka/cluster.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'

/** test/server/security/address-ranges.test.ts compares kafkats with the recording. */

const RELEASE = '4.4.0'
const [TOPIC, LITERAL, WRITE, DENY, ALLOW] = [2, 3, 4, 2, 3]

test(`the recorded answers are those of Kafka ${RELEASE}`, async () => {
  const answers: RangeAnswers = { created: {}, matched: {} }
  const settings = Object.entries(AUTHORIZER_CONFIG).map((config) => config.join('='))
  for (const releaseVersion of RANGE_VERSIONS) {
    const size = { brokers: 0, settings, release: RELEASE, releaseVersion }
    const kafka = await KafkaCluster.start(temporaryDir(), size)
    atEndOfTest(() => kafka.kill())
    const create = () => createForHosts(parseHostPort(kafka.controllers[0]?.address ?? ''))
    // The controller listens before it has been elected.
    await expect.poll(create).toMatchObject({ '*': 'NONE' })
    answers.created[releaseVersion] = await create()
    await kafka.kill()
  }

  const authorizer = await KafkaOracle.start('Authorizations', RELEASE)
  atEndOfTest(() => authorizer.close())
  const entry = (host: string, type: number) => [TOPIC, 'a', LITERAL, 'User:*', host, WRITE, type]
  const allowedBy = async (entries: unknown[], name: string | null) => {
    const questions = CLIENTS.map((client) => ['ada', client, WRITE, TOPIC, name])
    const { allowed } = await authorizer.ask({ cmd: 'authorize', open: false, entries, questions })
    return CLIENTS.filter((_, i) => (allowed as boolean[])[i])
  }
  for (const host of HOSTS) {
    const matched = await allowedBy([entry(host, ALLOW)], 'a')
    const others = CLIENTS.filter((client) => !matched.includes(client))
    answers.matched[host] = matched
    expect(await allowedBy([entry(host, ALLOW)], null)).toEqual(matched)
    for (const name of ['a', null])
      expect(await allowedBy([entry('*', ALLOW), entry(host, DENY)], name)).toEqual(others)
  }

  if (process.env['WRITE_FIXTURES'] === '1')
    writeFileSync(RECORDED_RANGES, `${JSON.stringify(answers, null, 1)}\n`)
  expect(JSON.parse(readFileSync(RECORDED_RANGES, 'utf8'))).toEqual(answers)
})
