import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseHostPort } from '../../../src/base/text/host-port.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { KafkaCluster } from '../../support/kafka/cluster.ts'
import { playHistories, RECORDED_HISTORIES } from '../../support/kafka/controller-histories.ts'
import { embeddedController } from '../../support/kafka/embedded-controller.ts'

test("Kafka's controller and ours have the same leader, epochs and ISR after each step", async () => {
  // Kafka gives up a heartbeat after half an interval, which a busy machine must not reach.
  const settings = [
    'broker.session.timeout.ms=15000',
    'broker.heartbeat.interval.ms=7000',
    'auto.leader.rebalance.enable=false',
  ]
  const kafka = await KafkaCluster.start(temporaryDir(), { brokers: 0, settings })
  atEndOfTest(() => kafka.kill())
  const theirs = await playHistories(parseHostPort(kafka.controllers[0]?.address ?? ''))
  if (process.env['WRITE_FIXTURES'] === '1') {
    writeFileSync(RECORDED_HISTORIES, `${JSON.stringify(theirs, null, 2)}\n`)
  }
  expect(await playHistories((await embeddedController()).address)).toEqual(theirs)
})
